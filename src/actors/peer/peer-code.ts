import { errorData } from "../../base/errors/error-data.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { CodeKeeper } from "../../cluster/deploy/kept/code-keeper.ts";
import { type LoadedMachine, loadMachine } from "../../cluster/replica/load-machine.ts";
import type { MachineCalls } from "../../cluster/threads/machine-calls.ts";
import type { KeptModules } from "../../machine/loading/kept-modules.ts";
import { ModuleRecorder } from "../../machine/loading/module-recorder.ts";
import { serveModules } from "../../machine/loading/serve-modules.ts";
import { versionNumber } from "../../machine/release/version-number.ts";
import type { Declaration } from "../../machine/release/versions.ts";
import type { PeerData, PeerEvent } from "../shared/protocol.ts";

// Loads a peer's state machine from the project or from kept code, and learns which modules it consists of.

export interface LoadedCode extends LoadedMachine {
  /** Undefined if they cannot be recorded. */
  readonly modules: KeptModules | undefined;
}

/** @throws RaftError as `loadMachine` does. */
export async function loadCode(
  data: PeerData,
  calls: MachineCalls,
  report: (event: PeerEvent) => void,
): Promise<LoadedCode> {
  const { machine: spec } = data.settings;
  const load = (onImport?: () => void) =>
    loadMachine({ ...spec, onImport }, data.leftOut, data.identity.cluster, data.former, calls);
  if (spec.kept === undefined) {
    const recorder = new ModuleRecorder(spec.module ?? "");
    return { ...(await load(() => recorder.start())), modules: recorder.finish() };
  }
  let hasLoaded = false;
  serveModules(spec.kept, (error) => {
    if (!hasLoaded) return;
    // A command would take the error for its outcome.
    report({ kind: "failed", error: errorData(error, error.code) });
    process.exit(1);
  });
  const loaded = await load();
  hasLoaded = true;
  const version = versionNumber(loaded.machine.version);
  if (version !== spec.kept.version) {
    const problem = `it had version ${spec.kept.version}, but an outside input now gives it version ${version}`;
    throw new RaftError("ERR_MACHINE_MODULE", problem);
  }
  return { ...loaded, modules: spec.kept.modules };
}

/** Undefined if the peer's directory is temporary, or the system cannot tell who owns a file, as on Windows. */
export function keeperOf(
  data: PeerData,
  machine: Declaration,
  modules: KeptModules | undefined,
): CodeKeeper | undefined {
  const { path, settings } = data;
  if (!settings.isLasting || process.geteuid === undefined) return undefined;
  const kept = data.hasPreloads
    ? "it needs the app's flags --import or --require, whose modules are not kept"
    : (modules ?? "its module is no file, or this runtime cannot record modules");
  return new CodeKeeper(path, machine, kept, settings.machine.options);
}
