import { RaftError } from "../../base/errors/errors.ts";

/**
 * Why this process may send no command to an owner, which would apply it by the rules of another version. Undefined if it may.
 * A version is undefined for a built-in state machine.
 */
export function otherVersion(own: number | undefined, owners: number | undefined): RaftError | undefined {
  if (own === undefined || owners === undefined || own === owners) return undefined;
  const problem =
    `this process has version ${own} of the state machine, and the peers of the directory's owner apply commands ` +
    `under version ${owners}`;
  const advice =
    own > owners
      ? `Stop the processes of version ${owners}, so that one of version ${own} takes over`
      : `Restart this process with version ${owners}`;
  return new RaftError("ERR_MACHINE_MODULE", `${problem}. ${advice}`);
}
