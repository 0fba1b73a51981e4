import { type SharedCluster, startShared } from "../actors/attach/shared-cluster.ts";
import { parseOptions, type SupervisorOptions } from "../actors/options.ts";
import { ownsDirectory, Supervisor } from "../actors/supervisor.ts";
import { replacing } from "./hot-reload.ts";
import type { Upgrade } from "./legacy/options.ts";
import { startSpread, startUpgraded } from "./legacy/upgrade-directory.ts";
import { type Code, loadClasses } from "./load-classes.ts";
import type { ObjectSettings } from "./options.ts";
import { backendOf, type Served, serve } from "./serve.ts";
import { withObjectStore } from "./store/engine-options.ts";

/** Starts or attaches to a cluster that runs the object store, and opens its objects. @throws RaftError as `replicate` does. */
export async function serveInDirectory(
  code: Code,
  options: SupervisorOptions,
  settings: ObjectSettings,
  upgrade: Upgrade,
): Promise<{ readonly served: Served; readonly engine: Supervisor | SharedCluster }> {
  const parsed = parseOptions(options);
  const { directory, directories, stuckMs, attach } = parsed;
  const loaded = await loadClasses(code, settings.cacheBytes, parsed);
  const storeOptions = withObjectStore(options, stuckMs, { isShared: attach });
  const start = (own: SupervisorOptions) => {
    if (directories !== undefined) return startSpread({ options: own, stuckMs, upgrade });
    return directory === undefined
      ? Supervisor.start(own)
      : startUpgraded(directory, { options: own, stuckMs, upgrade });
  };
  const open = async () => {
    try {
      const engine = await (attach ? startShared({ ...storeOptions, attach }, start) : start(storeOptions));
      const isAlone = engine instanceof Supervisor ? () => ownsDirectory(engine) : undefined;
      return { served: await serve(backendOf(engine, isAlone), loaded, { ...parsed, ...settings }), engine };
    } catch (error) {
      await loaded.runner.close();
      throw error;
    }
  };
  if (typeof code.source === "string") return open();
  // Resolving the links of a hung disk would block this thread.
  if (directories !== undefined) return replacing(directories.toSorted().join(", "), open, (paths) => paths);
  return directory === undefined ? open() : replacing(directory, open);
}
