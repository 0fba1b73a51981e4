import { RaftError } from "../../base/errors.ts";

// Why data of format 1 is not opened. Errors from other threads keep only their codes and messages, so these are
// distinguished by their text.

/** The object store encountered a command of format 1. */
export const NEEDS_REPLAY = "the log has calls of an earlier flotilla";

/** The old machine encountered a command of format 2. */
export const IS_UPGRADED = "the object is upgraded already";

export const SEE_MANUAL = "See docs/guides/upgrading.md in the package";

/** Whether the error's message contains this text. A host or peer that has stopped repeats the message of the cause. */
export function says(error: unknown, text: string): boolean {
  return error instanceof RaftError && error.message.includes(text);
}

/** Adds advice on how to recover to a replay error. */
export function explainReplay(error: unknown): unknown {
  if (!(error instanceof RaftError) || says(error, SEE_MANUAL)) return error;
  const [, index] = /applying the entry at index (\d+)/.exec(error.message) ?? [];
  if (index !== undefined) {
    const message =
      `${NEEDS_REPLAY}, and the call in entry ${index} does not return. If it is only slow, raise \`stuckMs\`. ` +
      `To drop the calls of that entry, add ${index} to \`upgrade.skipEntries\`. ${SEE_MANUAL}`;
    return new RaftError("ERR_MACHINE_STUCK", message, { cause: error });
  }
  if (error.code !== "ERR_MACHINE_MODULE") return error;
  const message =
    `${NEEDS_REPLAY}, which cannot be replayed: ${error.message}. ` +
    `Give the module of the class that made them as \`upgrade.module\`. ${SEE_MANUAL}`;
  return new RaftError(error.code, message, { cause: error });
}
