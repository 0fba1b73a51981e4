import { RaftError } from "../../base/errors.ts";
import { OBJECT_VERSIONS } from "../../machine/offers.ts";
import { STORE_FORMAT } from "./protocol.ts";

// Why data of format 1 is not opened. Errors from other threads keep only their codes and messages, so these are
// distinguished by their text.

/** The object store encountered a command of format 1. */
export const NEEDS_REPLAY = "the log has calls of an earlier flotilla";

/** The object store encountered a snapshot of format 1, or of another state machine that keeps its state in memory. */
export const NEEDS_IMPORT = "the snapshot is that of an earlier flotilla or of another state machine";

/** The old machine encountered a command of format 2. */
export const IS_UPGRADED = "the object is upgraded already";

export const SEE_MANUAL = "See docs/guides/upgrading.md in the package";

/** Whether the error's message contains this text. A host or peer that has stopped repeats the message of the cause. */
export function says(error: unknown, text: string): boolean {
  return error instanceof RaftError && error.message.includes(text);
}

/** The error of an attached process that uses what the directory's owner lacks. */
export function oldOwner(feature: string): RaftError {
  const problem = `the process that owns the directory has an earlier flotilla, which has no ${feature}`;
  return new RaftError(
    "ERR_MACHINE_MODULE",
    `${problem}: upgrade flotilla in one deploy, and add ${feature} in the next`,
  );
}

/** The error of a read-only start where no objects are stored. */
export function nothingToRead(place: string): RaftError {
  const problem = `${place} holds no objects, and readOnly: true neither creates nor restores any`;
  return new RaftError(
    "ERR_READ_ONLY",
    `${problem}: check the name, or restore a copy there with \`flotilla restore\``,
  );
}

/** The error of a read-only start on data that does not have the current format. @param version that of its state, if known. */
export function wouldUpgrade(place: string, version = 0): RaftError {
  const found =
    version > OBJECT_VERSIONS
      ? `objects of format ${version - OBJECT_VERSIONS}`
      : "data of an earlier flotilla or of another state machine";
  const problem = `${place} holds ${found}, and readOnly: true does not upgrade that to format ${STORE_FORMAT}`;
  const advice = "use the version of flotilla that wrote it, or open it or a copy once without readOnly";
  return new RaftError("ERR_READ_ONLY", `${problem}: ${advice}. ${SEE_MANUAL}`);
}

/** What every version of the store says of a query that it does not know. */
export const UNKNOWN_QUERY = "is not a query of the object store";
