import { RaftError } from "../../../../base/errors/errors.ts";
import { OBJECT_VERSIONS } from "../../../../machine/offers.ts";
import { STORE_FORMAT } from "../../store/protocol.ts";

// The errors about data of an earlier format. Those that an upgrade recovers from have an `ErrorTag`.

/** How every message about a log of format 1 begins. */
export const OLD_CALLS = "the log has calls of an earlier flotilla";

export const SEE_MANUAL = "See docs/upgrading.md in the package";

/** The error of a read-only start where no objects are stored. */
export function nothingToRead(place: string): RaftError {
  const problem = `${place} holds no objects, and readOnly: true neither creates nor restores any`;
  return new RaftError(
    "ERR_READ_ONLY",
    `${problem}: check the name, or restore a copy there with \`flotilla restore\``,
  );
}

/** For a read-only start. @param version that of the state. @throws RaftError `ERR_READ_ONLY` if it has an earlier format. */
export function requireCurrentFormat(place: string, version: number): void {
  if (version < OBJECT_VERSIONS + STORE_FORMAT) throw wouldUpgrade(place, version);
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
