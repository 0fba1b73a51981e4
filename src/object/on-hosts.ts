import type { Host } from "../hosts/host.ts";
import { type HostOptions, parseHostOptions } from "../hosts/options.ts";
import type { Upgrade } from "./legacy/options.ts";
import { startUpgradedHost } from "./legacy/upgrade-prefix.ts";
import { ReplicatedObject } from "./replicated.ts";
import { loadClass, type Served, serve } from "./serve.ts";
import { withObjectStore } from "./store/engine-options.ts";
import type { ClassSource, Replicable } from "./types.ts";

/** A replicated object that several hosts share, through an etcd cluster. */
export class ReplicatedOnHosts<Class extends Replicable> extends ReplicatedObject<Class> {
  /** This host, for its events and metrics. */
  readonly host: Host;

  /** @internal Use `replicate`. */
  constructor(served: Served<Host>) {
    super(served);
    this.host = served.engine;
  }
}

/** @throws RaftError as `replicate` does. */
export async function replicateOnHosts<Class extends Replicable>(
  { source, argument }: ClassSource,
  options: HostOptions,
  upgrade: Upgrade,
): Promise<ReplicatedOnHosts<Class>> {
  const settings = parseHostOptions(options);
  const loaded = await loadClass(source, argument, settings);
  let host: Host | undefined;
  try {
    const { stuckMs } = settings;
    host = await startUpgradedHost({
      options: withObjectStore(options, stuckMs, { isShared: true }),
      stuckMs,
      upgrade,
    });
    return new ReplicatedOnHosts<Class>(await serve(host, loaded, settings));
  } catch (error) {
    await Promise.all([loaded.runner.close(), host?.stop()]);
    throw error;
  }
}
