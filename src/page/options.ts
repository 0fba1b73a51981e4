import { invalidOption } from "../actors/parse-strictly.ts";
import { RaftError } from "../base/errors.ts";

/** The options of `openPage`. */
export interface PageOptions {
  /** The port to listen on at 127.0.0.1, from 0 to 65535. Default: 0, which picks a free port. */
  readonly port?: number | undefined;
  /**
   * Slow motion: delays every message between peers by this many milliseconds, up to 60,000, and draws it on its way.
   * Healing the network on the page keeps the delay. The cluster's `electionMs` must be several times as long, and
   * heartbeats are drawn only if it has `trace: true`. Default 0.
   */
  readonly delayMs?: number | undefined;
  /** Proposes one command, when the button "Send a command" is clicked. Default: there is no such button. */
  readonly sendCommand?: (() => Promise<unknown>) | undefined;
  /**
   * Whether the page may delete a peer's store. It never deletes one that the majority needs. Default: only if the
   * cluster was started without a directory.
   */
  readonly destroyDisks?: boolean | undefined;
}

const MAX_DELAY_MS = 60_000;

/** @throws RaftError `ERR_INVALID_OPTION` */
export function checkPageOptions({ port = 0, delayMs = 0, sendCommand, destroyDisks = false }: PageOptions): void {
  if (!Number.isInteger(port) || port < 0 || port > 65_535) {
    throw new RaftError("ERR_INVALID_OPTION", `port: expected a whole number from 0 to 65535, got ${String(port)}`);
  }
  if (typeof delayMs !== "number" || !(delayMs >= 0 && delayMs <= MAX_DELAY_MS)) {
    throw invalidOption("delayMs", `milliseconds from 0 to ${MAX_DELAY_MS}`, delayMs);
  }
  if (typeof destroyDisks !== "boolean") throw invalidOption("destroyDisks", "true or false", destroyDisks);
  if (sendCommand !== undefined && typeof sendCommand !== "function") {
    throw invalidOption("sendCommand", "a function", sendCommand);
  }
}
