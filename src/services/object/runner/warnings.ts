import type { RaftErrorCode } from "../../../base/errors/errors.ts";
import type { Warning } from "./runner.ts";

/** A runner's warnings for the logger, deduplicated by subject. */
export class Warnings {
  readonly #subjects = new Set<string>();
  readonly #untold: Warning[] = [];

  once(subject: string, code: RaftErrorCode, message: string): void {
    if (this.#subjects.has(subject)) return;
    this.#subjects.add(subject);
    this.#untold.push([code, message, subject]);
  }

  /** The warnings since the last call. */
  take(): readonly Warning[] {
    return this.#untold.splice(0);
  }
}
