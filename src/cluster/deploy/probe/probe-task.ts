import { type ErrorData, errorData } from "../../../base/errors/error-data.ts";
import { type MachineSpec, mayLoadOnRetry } from "../../../machine/loading/load.ts";
import type { Kinds } from "../../../machine/release/kind-rules.ts";
import { loadedKinds } from "../../../machine/release/kinds.ts";
import { type Declaration, declarationOf } from "../../../machine/release/versions.ts";
import { loadMachine } from "../../replica/load-machine.ts";
import { MachineCalls } from "../../threads/machine-calls.ts";
import { admit } from "../admit.ts";
import { checksOf, type DeployChecks } from "../checks.ts";
import type { StoredVersions } from "../version-check.ts";

// Runs in the thread of `probeMachine`; see probe-machine.ts.

export interface Probe {
  readonly machine: MachineSpec;
  /** The versions in the stores that the machine would start from. */
  readonly stores: readonly StoredVersions[];
  /** Default: none. */
  readonly checks?: DeployChecks;
  /** See `importFactory`. */
  readonly leftOut: readonly string[];
  /** The memory of the thread's `MachineCalls`. */
  readonly calls: SharedArrayBuffer;
}

/** A state machine that could start. */
export interface Probed {
  readonly declaration: Declaration;
  readonly kinds: Kinds;
}

export type ProbeResult =
  | ({ readonly kind: "loaded" } & Probed)
  | { readonly kind: "refused"; readonly error: ErrorData; readonly mayLoadOnRetry: boolean };

export default async function probe({
  machine,
  stores,
  checks = checksOf(false),
  leftOut,
  calls,
}: Probe): Promise<ProbeResult> {
  new MachineCalls(calls, 0).enter("load", 0);
  try {
    const declaration = declarationOf((await loadMachine(machine, leftOut)).machine);
    const kinds = loadedKinds(machine.module);
    if (kinds.includes("own")) admit({ machine: declaration, checks }, stores);
    return { kind: "loaded", declaration, kinds };
  } catch (error) {
    const data = errorData(error, "ERR_MACHINE_MODULE");
    return { kind: "refused", error: data, mayLoadOnRetry: mayLoadOnRetry(error, leftOut) };
  }
}
