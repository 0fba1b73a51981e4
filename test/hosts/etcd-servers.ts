import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { findProgram, freePorts, type RivalProcess, startProcess } from "../../src/cli/bench/versus/process.ts";

/** Whether etcd is installed here. */
export const hasEtcd = findProgram("etcd") !== undefined;

/** Members of an etcd cluster, each a process with its data in a temporary folder. */
export class EtcdServers {
  /** The addresses for clients. */
  readonly hosts: readonly string[];
  readonly #folder: string;
  readonly #commands: readonly (readonly string[])[];
  readonly #processes: RivalProcess[];

  /** @param flags further flags for each member. */
  static async start(members = 3, flags: readonly string[] = []): Promise<EtcdServers> {
    const folder = await mkdtemp(join(tmpdir(), "flotilla-etcd-"));
    return new EtcdServers(folder, await freePorts(2 * members), flags);
  }

  private constructor(folder: string, ports: readonly number[], flags: readonly string[]) {
    this.#folder = folder;
    const urls = ports.map((port) => `http://127.0.0.1:${port}`);
    const members = urls.slice(urls.length / 2).map((peer, at) => ({ name: `m${at}`, peer, client: urls[at] ?? "" }));
    this.hosts = members.map(({ client }) => client);
    const cluster = members.map(({ name, peer }) => `${name}=${peer}`).join();
    this.#commands = members.map(({ name, peer, client }) => [
      ...["--name", name, "--data-dir", join(folder, name), "--log-level", "error", "--logger", "zap"],
      ...["--listen-client-urls", client, "--advertise-client-urls", client],
      ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
      ...["--initial-cluster", cluster, "--initial-cluster-token", folder, ...flags],
    ]);
    this.#processes = this.#commands.map((_, at) => this.#launch(at));
  }

  get pids(): readonly number[] {
    return this.#processes.map(({ pid }) => pid);
  }

  /** Runs etcdctl against all members. @returns its output. */
  async ctl(...args: string[]): Promise<string> {
    const env = { ...process.env, ETCDCTL_API: "3" };
    return (await promisify(execFile)("etcdctl", ["--endpoints", this.hosts.join(), ...args], { env })).stdout;
  }

  /** Resolves when the cluster answers. It must not ask for a user yet. */
  async ready(): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await this.ctl("endpoint", "health");
        return;
      } catch (error) {
        if (attempt === 10) throw error;
        await sleep(500);
      }
    }
  }

  /** Enables auth with the users "root" and "app". The second may only read and write the keys with the prefix. */
  async enableAuth(prefix: string, password: string): Promise<void> {
    await this.ready();
    for (const name of ["root", "app"]) {
      await this.ctl("user", "add", `${name}:${password}`);
      await this.ctl("role", "add", name);
      await this.ctl("user", "grant-role", name, name);
    }
    await this.ctl("role", "grant-permission", "app", "--prefix=true", "readwrite", prefix);
    await this.ctl("auth", "enable");
  }

  pause(member: number): void {
    this.#signal(member, "SIGSTOP");
  }

  resume(member: number): void {
    this.#signal(member, "SIGCONT");
  }

  /** Kills a member and starts it again with its data. */
  async restart(member: number): Promise<void> {
    this.#signal(member, "SIGKILL");
    await this.#processes[member]?.ended;
    this.#processes[member] = this.#launch(member);
  }

  /** Stops all members, does something with the folder of their data, and starts them again. */
  async offline(act: (folder: string) => Promise<void>): Promise<void> {
    await Promise.all(this.#processes.map((process) => process.stop()));
    await act(this.#folder);
    for (const member of this.#processes.keys()) this.#processes[member] = this.#launch(member);
  }

  async stop(): Promise<void> {
    for (const member of this.#processes.keys()) this.resume(member);
    await Promise.all(this.#processes.map((process) => process.stop()));
    await rm(this.#folder, { recursive: true, force: true });
  }

  #launch(member: number): RivalProcess {
    // On some processors, such as ARM, etcd starts only if this variable confirms that it should.
    const env = { ETCD_UNSUPPORTED_ARCH: process.arch };
    return startProcess("etcd", this.#commands[member] ?? [], { cwd: this.#folder, env });
  }

  #signal(member: number, signal: NodeJS.Signals): void {
    const pid = this.pids[member];
    if (pid) process.kill(pid, signal);
  }
}
