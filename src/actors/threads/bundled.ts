import { existsSync } from "node:fs";
import { ownModule } from "../../home.ts";
import type { Settings } from "../shared/settings.ts";

/**
 * The file into which `scripts/bundle-threads.mjs` has bundled a module of flotilla and all that it imports. Undefined if there is none, as for the
 * source.
 * @param path the module's path below `src`, without its extension.
 */
export function joined(path: string): URL | undefined {
  const file = ownModule(`${path.replaceAll("/", "-")}.bundled`);
  return existsSync(file) ? file : undefined;
}

/** The state machines of flotilla that have such a file. */
const MACHINES = ["etcd/machine", "kv/map/durable-key-value", "object/store/object-store"];

/**
 * The joined file for the thread of a peer, and the thread's data with the joined file of the state machine.
 *
 * A joined file has its own copies of flotilla's classes. The state machine of an app may import flotilla and must get the classes that
 * its peer uses, so this returns undefined for it.
 */
export function bundledPeer<Data extends { readonly settings: Settings }>(
  data: Data,
): { readonly url: URL; readonly data: Data } | undefined {
  const url = joined("actors/peer/peer");
  const { settings } = data;
  const { module } = settings.machine;
  if (url === undefined || module === undefined) return url && { url, data };
  const path = MACHINES.find((own) => ownModule(own).href === module);
  const machine = path && joined(path);
  if (!machine) return undefined;
  return { url, data: { ...data, settings: { ...settings, machine: { ...settings.machine, module: machine.href } } } };
}
