import { parseOptions, type SupervisorOptions } from "../actors/options.ts";
import { ownsDirectory, Supervisor } from "../actors/supervisor.ts";
import { replacing } from "./hot-reload.ts";
import type { Upgrade } from "./legacy/options.ts";
import { startUpgraded } from "./legacy/upgrade-directory.ts";
import { Replicated } from "./replicated.ts";
import { loadClass, type Served, serve } from "./serve.ts";
import { withObjectStore } from "./store/engine-options.ts";
import type { ClassSource, Replicable } from "./types.ts";

/** @throws RaftError as `replicate` does. */
export async function replicateInDirectory<Class extends Replicable>(
  { source, argument }: ClassSource,
  options: SupervisorOptions,
  upgrade: Upgrade,
): Promise<Replicated<Class>> {
  const settings = parseOptions(options);
  const { directory, stuckMs } = settings;
  const loaded = await loadClass(source, argument, settings);
  const open = async (): Promise<Served<Supervisor>> => {
    let supervisor: Supervisor | undefined;
    try {
      const storeOptions = withObjectStore(options, stuckMs, { isShared: false });
      supervisor = await (directory === undefined
        ? Supervisor.start(storeOptions)
        : startUpgraded(directory, { options: storeOptions, stuckMs, upgrade }));
      return await serve(supervisor, loaded, settings, ownsDirectory);
    } catch (error) {
      await Promise.all([loaded.runner.close(), supervisor?.stop()]);
      throw error;
    }
  };
  return new Replicated(
    await (typeof source === "string" || directory === undefined ? open() : replacing(directory, open)),
  );
}
