import type { PeerId } from "../../raft/message.ts";
import { pageHtml, withData } from "./document.ts";
import type { Moment } from "./frame.ts";

/** A finished run. */
export interface Recording {
  /** What was run, such as `seed 93`. */
  readonly title: string;
  readonly peers: readonly PeerId[];
  /** In chronological order, timed in milliseconds from the start of the run. */
  readonly moments: readonly Moment[];
  /** What failed, in one sentence. Undefined if the run passed. */
  readonly problem: string | undefined;
  /** The entry of the failing command, at which the page opens. Default: a failed run opens at its last moment. */
  readonly entry?: number | undefined;
  /** The faults needed to reproduce the failure, one per line. Empty if unknown. */
  readonly faults: readonly string[];
  /** The command that reproduces the run. */
  readonly command: string;
}

/** The id of the element that holds the drawing of the clients' history. */
export const HISTORY_ID = "history";

/**
 * Renders a finished run as a self-contained HTML file.
 * @param history markup for the element {@link HISTORY_ID}. Its text must already be escaped.
 */
export async function recordingHtml(recording: Recording, history = ""): Promise<string> {
  const element = `<section id="${HISTORY_ID}">${history}</section>`;
  const page = (await pageHtml()).replace("</main>", () => `</main>${history === "" ? "" : element}`);
  return withData(page, "recording", recording);
}

/** Whether a text is a file of {@link recordingHtml}, of this version or an earlier one. */
export function isRecordingHtml(text: string): boolean {
  return text.startsWith("<!doctype html>") && text.includes('<script type="application/json" id="recording">{');
}
