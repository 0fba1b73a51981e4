import { type ErrorData, errorData } from "../../../base/errors/error-data.ts";
import { type MachineSpec, mayLoadOnRetry } from "../../../machine/load.ts";
import { type Declaration, declarationOf } from "../../../machine/versions.ts";
import { loadMachine } from "../../replica/load-machine.ts";
import { MachineCalls } from "../../threads/machine-calls.ts";
import { admit } from "../admit.ts";
import type { StoredVersions } from "../version-check.ts";

// Runs in the thread of `probeMachine`; see probe-machine.ts.

export interface Probe {
  readonly machine: MachineSpec;
  /** The versions in the stores that the machine would start from. */
  readonly stores: readonly StoredVersions[];
  /** Whether commands of other code are refused. Default false. */
  readonly checksCode?: boolean;
  /** See `importFactory`. */
  readonly leftOut: readonly string[];
  /** The memory of the thread's `MachineCalls`. */
  readonly calls: SharedArrayBuffer;
}

export type ProbeResult =
  | { readonly kind: "loaded"; readonly declaration: Declaration }
  | { readonly kind: "refused"; readonly error: ErrorData; readonly mayLoadOnRetry: boolean };

export default async function probe({
  machine,
  stores,
  checksCode = false,
  leftOut,
  calls,
}: Probe): Promise<ProbeResult> {
  const published = new MachineCalls(calls, 0);
  published.enter("load", 0);
  try {
    const declaration = declarationOf((await loadMachine(machine, leftOut, "", [], published)).machine);
    admit({ machine: declaration, checksCode }, stores);
    return { kind: "loaded", declaration };
  } catch (error) {
    const data = errorData(error, "ERR_MACHINE_MODULE");
    return { kind: "refused", error: data, mayLoadOnRetry: mayLoadOnRetry(error, leftOut) };
  }
}
