import { lazyImport } from "../../../storage/files/lazy-import.ts";
import type { Host } from "../../hosts/host.ts";
import { type HostOptions, parseHostOptions } from "../../hosts/options.ts";
import { type Code, loadClasses } from "../runner/load-classes.ts";
import { withObjectStore } from "../store/engine-options.ts";
import { needsUpgrade, startStoreHost } from "../upgrade/start-host.ts";
import type { Upgrade } from "../upgrade/upgrade-options.ts";
import type { ObjectSettings } from "./options.ts";
import { backendOf, type Served, serve } from "./serve.ts";

/** Starts a host that runs the object store, and opens its objects. @throws RaftError as `replicate` does. */
export async function serveOnHosts(
  code: Code,
  options: HostOptions,
  settings: ObjectSettings,
  upgrade: Upgrade,
  checkNames?: (names: readonly string[]) => void,
): Promise<{ readonly served: Served; readonly engine: Host }> {
  const parsed = parseHostOptions(options);
  const { stuckMs } = parsed;
  const loaded = await loadClasses(code, settings.cacheBytes, parsed);
  try {
    checkNames?.([...loaded.descriptions.keys()]);
    const storeOptions = withObjectStore(options, stuckMs, { isShared: true });
    const start = settings.readOnly
      ? (await lazyImport(() => import("./read-only-host.ts"))).startReadOnlyHost
      : startStoreHost;
    const engine = await start(storeOptions).catch(async (error: unknown) => {
      if (settings.readOnly || !needsUpgrade(error)) throw error;
      const { upgradePrefix } = await lazyImport(() => import("../upgrade/legacy/upgrade-prefix.ts"));
      return upgradePrefix({ options: storeOptions, stuckMs, upgrade }, error);
    });
    const storage = { storage: "etcd", hasArchive: false, compactsEtcd: parsed.settings.etcd.compact } as const;
    return { served: await serve({ ...backendOf(engine), storage }, loaded, { ...parsed, ...settings }), engine };
  } catch (error) {
    await loaded.runner.close();
    throw error;
  }
}
