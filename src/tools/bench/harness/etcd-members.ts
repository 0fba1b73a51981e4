import { join } from "node:path";
import { freePorts, type Program, startProcess } from "./process.ts";

/** A member of an etcd cluster on loopback. */
export interface EtcdMember {
  /** The URL for clients. */
  readonly url: string;
  /** Starts the `etcd` in the PATH. It keeps the member's data from earlier starts. */
  start(env?: Readonly<Record<string, string>>): Program;
}

/** Assigns ports to the members of a new cluster, whose data is in `folder`. @param flags further flags for each. */
export async function etcdMembers(folder: string, count: number, flags: readonly string[] = []): Promise<EtcdMember[]> {
  const urls = (await freePorts(2 * count)).map((port) => `http://127.0.0.1:${port}`);
  const peers = urls.splice(count);
  const cluster = peers.map((peer, at) => `m${at}=${peer}`).join();
  return urls.map((url, at) => {
    const args = [
      ...["--name", `m${at}`, "--data-dir", join(folder, `m${at}`), "--log-level", "error", "--logger", "zap"],
      ...["--listen-client-urls", url, "--advertise-client-urls", url],
      ...["--listen-peer-urls", `${peers[at]}`, "--initial-advertise-peer-urls", `${peers[at]}`],
      ...["--initial-cluster", cluster, "--initial-cluster-token", folder, ...flags],
    ];
    // On some processors, such as ARM, etcd starts only if this variable is set.
    const arch = { ETCD_UNSUPPORTED_ARCH: process.arch };
    return { url, start: (env) => startProcess("etcd", args, { cwd: folder, env: { ...env, ...arch } }) };
  });
}
