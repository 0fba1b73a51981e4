import type { RaftError } from "../../base/errors/errors.ts";
import { checkCode } from "./code-check.ts";
import { checkNames } from "./name-check.ts";
import { sourceOf, withStateOf } from "./one-state.ts";
import type { Release } from "./release.ts";
import { checkVersions, type StoredVersions } from "./version-check.ts";

// The one decision of a deploy. README.md has its table.

/** The terms on which a release may start. */
export interface Admission {
  /** The version of unrecorded commands: the `previous` of this start's marks. */
  readonly previous: number;
  readonly warning: RaftError | undefined;
}

/**
 * Decides whether a release may start from the stores of one cluster. It changes nothing.
 * @param voters the number of voters, including those whose stores are missing. Default: one for each store.
 * @throws RaftError `ERR_MACHINE_MODULE`, which says how to go on.
 */
export function admit(release: Release, stores: readonly StoredVersions[], voters = stores.length): Admission {
  if (release.checks.names) checkNames(release.machine, stores);
  const admission = checkVersions(release.machine, stores);
  if (release.checks.code) checkCode(release.machine, withStateOf(sourceOf(release, stores), stores), voters);
  return admission;
}
