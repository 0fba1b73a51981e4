import { RaftError } from "../../../../base/errors/errors.ts";
import { admit } from "../../../../cluster/deploy/admit.ts";
import { checksOf } from "../../../../cluster/deploy/checks.ts";
import type { StoredVersions } from "../../../../cluster/deploy/version-check.ts";
import type { Declaration } from "../../../../machine/release/versions.ts";
import type { Objections } from "../../../../machine/state-field/review.ts";
import { Violation } from "../checks/violation.ts";

/** The store that an old machine has left. */
export interface OldStore {
  readonly machine: Declaration;
  /** The last entry of its snapshot or durable state. 0 if it has none. */
  readonly stateIndex: number;
  /** The entry of its last command. 0 if it has none. */
  readonly lastCommand: number;
  /** See `StoredVersions.objections`. */
  readonly objections?: Objections | undefined;
}

/** The error with which a real start would refuse to run a machine on this store. Undefined if it would not. */
export function refusalOn(
  { machine, stateIndex, lastCommand, objections }: OldStore,
  next: Declaration,
): RaftError | undefined {
  const { version, code } = machine;
  const store: StoredVersions = {
    name: "the replica",
    state: stateIndex > 0 ? { index: stateIndex, version, commandVersion: version, commandCode: code } : undefined,
    runs: [{ index: 1, mark: { version, previous: version, code }, lastCommand }],
    catchesUp: true,
    objections,
  };
  return refusalOf(() => admit({ machine: next, checks: checksOf(true) }, [store]));
}

function refusalOf(start: () => void): RaftError | undefined {
  try {
    start();
    return undefined;
  } catch (error) {
    return asRefusal(error);
  }
}

/** @returns the error of a start, if it is a refusal. @throws any other error. */
export function asRefusal(error: unknown): RaftError {
  if (error instanceof RaftError && error.code === "ERR_MACHINE_MODULE") return error;
  throw error;
}

/** The violation for a deploy that has no way on. */
export function refusedAfterStop({ message }: RaftError): Violation {
  return new Violation("the deploy starts", `the deploy is refused even after a clean stop: ${message}`);
}
