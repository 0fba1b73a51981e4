import { type ErrorData, errorData } from "../base/error-data.ts";
import { RaftError } from "../base/errors.ts";
import { isDurable, type MachineSpec, mayLoadOnRetry } from "../machine/load.ts";
import type { AnyStateMachine } from "../machine/state-machine.ts";
import { declarationOf } from "../machine/versions.ts";
import { MachineCalls } from "../threads/machine-calls.ts";
import { loadMachine } from "./load-machine.ts";
import { checkVersions, type StoredVersions } from "./version-check.ts";

// Runs in the thread of `probeMachine`; see probe-machine.ts.

export interface Probe {
  readonly machine: MachineSpec;
  /** The version of the state machine that wrote the state; undefined if there is no state. */
  readonly stateVersion: number | undefined;
  /** The versions in the state and the log that the machine would start from. */
  readonly stored?: StoredVersions | undefined;
  /** See `importFactory`. */
  readonly leftOut: readonly string[];
  /** The memory of the thread's `MachineCalls`. */
  readonly calls: SharedArrayBuffer;
}

export type ProbeResult =
  | { readonly kind: "loaded" }
  | { readonly kind: "refused"; readonly error: ErrorData; readonly mayLoadOnRetry: boolean };

export default async function probe({ machine, stateVersion, stored, leftOut, calls }: Probe): Promise<ProbeResult> {
  const published = new MachineCalls(calls, 0);
  published.enter("load", 0);
  try {
    const loaded = await loadMachine(machine, leftOut, "", [], published);
    const declaration = declarationOf(loaded);
    if (stored !== undefined) checkVersions(declaration, [stored]);
    if (stateVersion !== undefined && !declaration.isVersioned) checkVersion(loaded, stateVersion);
    return { kind: "loaded" };
  } catch (error) {
    const data = errorData(error, "ERR_MACHINE_MODULE");
    return { kind: "refused", error: data, mayLoadOnRetry: mayLoadOnRetry(error, leftOut) };
  }
}

function checkVersion(machine: AnyStateMachine, written: number): void {
  const { version = 0 } = machine;
  const refusal = (advice: string) => {
    const problem = `the state was written by version ${written} of the state machine, this is ${version}`;
    return new RaftError("ERR_MACHINE_MODULE", `${problem}: ${advice}`);
  };
  if (written > version) throw refusal("run the state machine and the release that wrote it, or a later one");
  if (written < version && isDurable(machine) && machine.migrate === undefined) throw refusal("add a migrate method");
}
