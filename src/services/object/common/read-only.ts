import { RaftError } from "../../../base/errors/errors.ts";

/** The error of an operation that `readOnly: true` forbids. @param problem what it would change. */
export function readOnlyError(problem: string): RaftError {
  return new RaftError("ERR_READ_ONLY", `${problem}, but the objects were opened with readOnly: true`);
}

/** @throws RaftError `ERR_READ_ONLY` if the objects are read-only. @param method one of a handle. */
export function checkWritable({ isReadOnly }: { readonly isReadOnly: boolean }, method: string): void {
  if (isReadOnly) throw readOnlyError(`${method}() changes the stored state`);
}

/** The error of a query whose index only a process that may write could provide. */
export function unbuiltIndex(className: string, index: string): RaftError {
  const problem = `the index ${index} of ${className} is not built, and a process with readOnly: true builds none`;
  const advice = "open the objects without readOnly in a release that declares it, and await waitForIndex() there";
  return new RaftError("ERR_INDEX_UNAVAILABLE", `${problem}: ${advice}`);
}
