import { errorData } from "../../base/errors/error-data.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { CodeKeeper } from "../../cluster/deploy/kept/code-keeper.ts";
import { type LoadedMachine, loadMachine } from "../../cluster/replica/load-machine.ts";
import type { KeptModules } from "../../machine/loading/kept-modules.ts";
import { ModuleRecorder } from "../../machine/loading/module-recorder.ts";
import { serveModules } from "../../machine/loading/serve-modules.ts";
import type { MachineNames } from "../../machine/release/names.ts";
import { versionNumber } from "../../machine/release/version-number.ts";
import type { Declaration } from "../../machine/release/versions.ts";
import type { PeerData, PeerEvent } from "../shared/protocol.ts";

// Loads a peer's state machine from the project or from kept code, and learns which modules it consists of.

const NEEDS_PRELOADS = "it needs the app's flags --import or --require, whose modules are not kept";

/** A loaded state machine, with what a directory keeps of it. */
export interface LoadedCode extends LoadedMachine {
  /** The modules, or why they cannot run again. */
  readonly modules: KeptModules | string;
}

/** @throws RaftError as `loadMachine` does. */
export async function loadCode(data: PeerData, report: (event: PeerEvent) => void): Promise<LoadedCode> {
  const { machine: spec } = data.settings;
  const load = (onImport?: () => void) =>
    loadMachine({ ...spec, onImport }, data.leftOut, data.identity.cluster, data.former);
  if (spec.kept === undefined) {
    const recorder = new ModuleRecorder(spec.module ?? "");
    const loaded = await load(() => recorder.start());
    const modules = recorder.finish();
    return { ...loaded, modules: data.hasPreloads ? NEEDS_PRELOADS : modules };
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

/**
 * Undefined if the peer's directory is temporary or only read, or if the system cannot tell who owns a file, as on Windows.
 * @param stored the names that the store has recorded.
 */
export function keeperOf(
  { path, settings }: PeerData,
  stored: MachineNames | undefined,
  machine: Declaration,
  modules: KeptModules | string,
): CodeKeeper | undefined {
  if (!settings.isLasting || settings.isReadOnly || process.geteuid === undefined) return undefined;
  return new CodeKeeper(path, stored?.keepsCode === true, machine, modules, settings.machine.options);
}
