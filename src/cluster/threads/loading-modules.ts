import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";
import { RaftError } from "../../base/errors/errors.ts";

/** The key of the environment data, of which a new thread inherits a copy. */
const KEY = "flotilla.loadingModules";

interface Load {
  readonly href: string;
  /** 1 until the load ends. It is shared memory, since the threads that inherit it may outlive the load. */
  readonly isActive: Int32Array;
}

const loads = () => (getEnvironmentData(KEY) ?? []) as readonly Load[];

/**
 * Marks a module as loading until `load` settles. Only for flotilla's own threads: in the app's, an unrelated start may
 * overlap the load.
 */
export async function markLoading<Loaded>(href: string | undefined, load: () => Promise<Loaded>): Promise<Loaded> {
  if (href === undefined) return load();
  const inherited = loads();
  const isActive = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)).fill(1);
  setEnvironmentData(KEY, [...inherited, { href, isActive }]);
  try {
    return await load();
  } finally {
    Atomics.store(isActive, 0, 0);
    setEnvironmentData(KEY, inherited);
  }
}

/** @throws RaftError `ERR_MACHINE_MODULE` if this thread, or one that has started it, is loading the module. */
export function refuseIfLoading(href: string): void {
  if (!loads().some((load) => load.href === href && Atomics.load(load.isActive, 0) === 1)) return;
  const problem = `${href} starts a cluster of itself while it is loaded, so each new thread would start another`;
  const advice =
    "Move the class into a file of its own, which neither starts the cluster nor imports a file that does, and keep that file out of any bundle";
  throw new RaftError("ERR_MACHINE_MODULE", `${problem}. ${advice}`);
}
