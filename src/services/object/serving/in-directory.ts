import { ownsDirectory, SharedCluster, Supervisor } from "../../../actors/app/supervisor.ts";
import { fitted } from "../../../base/system/memory-limit.ts";
import { realPathOf } from "../../../base/system/real-path.ts";
import { notingTakeover, type OnTakeover } from "../../../cluster/archive/takeover-note.ts";
import { parseOptions, type SupervisorOptions } from "../../../cluster/options/supervisor-options.ts";
import type { StateMachine } from "../../../machine/state-machine.ts";
import { lazyImport } from "../../../storage/files/lazy-import.ts";
import { readCatalog } from "../classes/catalog.ts";
import { type Code, loadClasses } from "../runner/load-classes.ts";
import { withObjectStore } from "../store/engine-options.ts";
import { startSpread, startUpgraded } from "../upgrade/start-cluster.ts";
import type { Upgrade } from "../upgrade/upgrade-options.ts";
import { Forwarder } from "./forwarder.ts";
import { joinGroup, type Started } from "./hot-reload.ts";
import type { ObjectSettings } from "./options.ts";
import { backendOf, serve } from "./serve.ts";

/** The default of `logCacheBytes`. An executor has one commit in flight, so followers lag by little. */
const LOG_CACHE_BYTES = 4 << 20;

/**
 * Starts or attaches to a cluster that runs the object store, and opens its objects. Classes that are given directly
 * replace those that this thread has opened the directory with; see hot-reload.ts. `engines` follows such replacements.
 * @param checkNames throws if the caller cannot offer classes with these names.
 * @throws RaftError as `replicate` does.
 */
export async function serveInDirectory(
  code: Code,
  options: SupervisorOptions,
  settings: ObjectSettings,
  upgrade: Upgrade,
  checkNames?: (names: readonly string[]) => void,
): Promise<Started> {
  const parsed = parseOptions(options);
  const { directory, directories, stuckMs, attach, maxPendingBytes } = parsed;
  const logCacheBytes = options.logCacheBytes ?? fitted(LOG_CACHE_BYTES);
  const readOnly = settings.readOnly ? await lazyImport(() => import("./read-only-directory.ts")) : undefined;
  const clusterOptions = readOnly?.clusterOptions(options) ?? options;
  const storeOptions = withObjectStore({ ...clusterOptions, logCacheBytes }, stuckMs, { isShared: attach });
  // A read-only process that ignores the archive does not wait for it.
  const archive = readOnly === undefined ? parsed.archive : parseOptions(clusterOptions).archive;
  const tryObjects = async (state: Pick<StateMachine, "apply" | "query">) =>
    (await lazyImport(() => import("./try-objects.ts"))).tryObjects(state, code, { ...parsed, ...settings });
  const startCluster = async (own: SupervisorOptions, onTakeover: OnTakeover) => {
    if (readOnly !== undefined) return readOnly.checkFormat(parsed).then(() => Supervisor.start(own));
    const upgrading = { options: own, stuckMs, upgrade };
    const start = (final: SupervisorOptions) => Supervisor.startPrepared(final, undefined, { tryObjects, onTakeover });
    if (directories !== undefined) return startSpread(directories, upgrading, start);
    return directory === undefined ? start(own) : startUpgraded(directory, upgrading, code.isMany, start);
  };
  const startObjects = async (onTakeover: OnTakeover): Promise<Started> => {
    const startOwner = (own: SupervisorOptions) => startCluster(own, onTakeover);
    // Attaching would create the directory.
    if (attach) await readOnly?.findDirectories(parsed);
    let engine: Supervisor | SharedCluster | undefined;
    const loaded = await loadClasses(code, settings.cacheBytes, parsed, () => engine?.wallOffsetMs ?? 0);
    try {
      checkNames?.([...loaded.descriptions.keys()]);
      engine = await (attach
        ? new SharedCluster({ ...storeOptions, attach }, startOwner).open()
        : startOwner(storeOptions));
      const isAlone = engine instanceof Supervisor ? ownsDirectory.bind(undefined, engine) : undefined;
      const hasArchive = attach ? undefined : parsed.archive !== undefined;
      const storage = { storage: "directory", hasArchive, compactsEtcd: false } as const;
      const served = await serve({ ...backendOf(engine, isAlone), storage }, loaded, {
        ...parsed,
        ...settings,
        archive,
      });
      return { served, engines: engine instanceof Supervisor ? { supervisor: engine } : { cluster: engine } };
    } catch (error) {
      await loaded.runner.close();
      throw error;
    }
  };
  const start = () => notingTakeover(startObjects);
  // Resolving the links of one of several disks would block this thread if that disk hangs.
  const paths = directories?.toSorted() ?? (directory === undefined ? undefined : [realPathOf(directory)]);
  if (typeof code.source === "string" || paths === undefined) return start();
  const evaluation = { catalog: readCatalog(code.source, code.isMany), maxPendingBytes, start };
  // Read-only objects neither replace those that may write, nor are replaced by them.
  const key = JSON.stringify(paths) + (settings.readOnly ? " read-only" : "");
  const { group, served } = await joinGroup(key, evaluation);
  return { served: new Forwarder(group, evaluation, served).target, engines: group.engines };
}
