import { RaftError } from "../../base/errors/errors.ts";
import type { MachineNames } from "../../machine/release/names.ts";
import type { Declaration } from "../../machine/release/versions.ts";
import type { StoredVersions } from "./version-check.ts";

/*
 * An unrelated state machine would restore the data in its own way, and its next snapshot would replace them. A release
 * may rename its class or its file, so only a machine with two other names counts as unrelated.
 *
 * A store records the names of the last machine that has started from it. One that was down may have missed a rename, so
 * it is enough that any store agrees. A store from an earlier version has no names until its next start.
 */

/**
 * Checks that a state machine shares a name with the one that wrote the stores of a cluster.
 * @throws RaftError `ERR_MACHINE_MODULE`, which says how to go on.
 */
export function checkNames({ names }: Declaration, stores: readonly StoredVersions[]): void {
  if (names === undefined) return;
  if (stores.some((store) => store.names?.class === names.class || store.names?.file === names.file)) return;
  const written = stores.find((store) => store.names !== undefined && hasData(store));
  if (written?.names === undefined) return;
  throw new RaftError(
    "ERR_MACHINE_MODULE",
    `${written.name} was written by another state machine: ${describe(written.names)}, not ${describe(names)}. ` +
      "Give each state machine a directory of its own. If you have renamed both the class and its file, start once " +
      "with checkReplay: false. Nothing was changed",
  );
}

function hasData({ state, runs }: StoredVersions): boolean {
  return (state?.index ?? 0) > 0 || runs.some(({ lastCommand }) => lastCommand > 0);
}

function describe(names: MachineNames): string {
  return `the class ${JSON.stringify(names.class)} in the file ${JSON.stringify(names.file)}`;
}
