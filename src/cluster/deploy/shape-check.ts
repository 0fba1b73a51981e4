import { RaftError } from "../../base/errors/errors.ts";
import { isHashOf } from "../../machine/release/code-hash.ts";
import type { Declaration } from "../../machine/release/versions.ts";
import { IN_DEVELOPMENT } from "./advice.ts";
import { indexOf, sourceOf } from "./one-state.ts";
import type { Release } from "./release.ts";
import { replayedFrom, type StoredVersions } from "./version-check.ts";

/*
 * Decides whether new code fits the stored field `state`. Each peer reviews its snapshot as it opens its store, and the
 * start heeds only the objections to the state from which the cluster continues. No later restore is judged.
 *
 * Invariant: code that has written that state, or has accepted a command after it, is never refused, since no other
 * release may be able to apply those commands. The same holds for the `migrate` of such a version.
 */

type History = Pick<StoredVersions, "name" | "state" | "runs">;

/** @throws RaftError `ERR_MACHINE_MODULE`, which says how to go on. */
export function checkShape(release: Release, stores: readonly StoredVersions[]): void {
  const { machine } = release;
  // Hosts and archives have one store, and no voters.
  const source = sourceOf(release, stores) ?? stores[0];
  if (source === undefined) return;
  const { isNewCode, isNewVersion } = noveltyOf(machine, source, stores);
  if (!isNewCode) return;
  // The source's own snapshot may be damaged.
  const objections = stores.find((store) => store.objections && indexOf(store) === indexOf(source))?.objections;
  const ofCode = machine.unstoredState ?? (isNewVersion ? objections?.toMigration : undefined);
  const problem = ofCode ?? (objections?.toShape && `${objections.toShape}. ${IN_DEVELOPMENT}`);
  if (problem !== undefined) throw new RaftError("ERR_MACHINE_MODULE", `${problem}. Nothing was changed`);
}

/** Whether neither the source's state nor anything after it comes from the machine's code, and from its version. */
export function noveltyOf(machine: Declaration, source: History, stores: readonly History[]) {
  const states = stores.flatMap((store) =>
    store.state !== undefined && indexOf(store) >= indexOf(source)
      ? { version: store.state.commandVersion, code: store.state.commandCode }
      : [],
  );
  const commands = stores
    .flatMap((log) => replayedFrom(log, [{ ...source, catchesUp: true }], machine.appliesSince))
    .filter(({ lastCommand }) => lastCommand > indexOf(source))
    // Commands without a hash may be of this code.
    .map(({ version, code = machine.code }) => ({ version, code }));
  const ofVersion = [...states, ...commands].filter(({ version }) => version === machine.version);
  return {
    isNewVersion: ofVersion.length === 0,
    isNewCode: !ofVersion.some(({ code }) => isHashOf(code, machine.code)),
  };
}
