import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { type EtcdMember, etcdMembers } from "../../../src/tools/bench/harness/etcd-members.ts";
import type { Program } from "../../../src/tools/bench/harness/process.ts";
import { isInstalled } from "../../fixtures/programs.ts";
import { suspend } from "../../fixtures/suspend.ts";

/** Whether etcd is installed here. */
export const hasEtcd = isInstalled("etcd");

/** Members of an etcd cluster, each a process with its data in a temporary folder. */
export class EtcdServers {
  /** The addresses for clients. */
  readonly hosts: readonly string[];
  readonly #folder: string;
  readonly #members: readonly EtcdMember[];
  readonly #processes: Program[];

  /** @param flags further flags for each member. */
  static async start(members = 3, flags: readonly string[] = []): Promise<EtcdServers> {
    const folder = await mkdtemp(join(tmpdir(), "flotilla-etcd-"));
    return new EtcdServers(folder, await etcdMembers(folder, members, flags));
  }

  private constructor(folder: string, members: readonly EtcdMember[]) {
    this.#folder = folder;
    this.#members = members;
    this.hosts = members.map(({ url }) => url);
    this.#processes = members.map((member) => member.start());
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

  /** Resolves when the member can no longer answer. */
  pause(member: number): Promise<void> {
    return suspend((this.#processes[member] as Program).pid);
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

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #launch(member: number): Program {
    return (this.#members[member] as EtcdMember).start();
  }

  #signal(member: number, signal: NodeJS.Signals): void {
    const pid = this.pids[member];
    if (pid) process.kill(pid, signal);
  }
}
