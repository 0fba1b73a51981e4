import { readFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { StartOptions } from "../../src/services/etcd/index.ts";
import { type EtcdMember, etcdMembers } from "../../src/tools/bench/harness/etcd-members.ts";
import { cpuSecondsOf } from "../../src/tools/bench/harness/meter.ts";
import { type Program, startProcess } from "../../src/tools/bench/harness/process.ts";
import { Client } from "./client.ts";

type Launch = (verify: StartOptions["verify"]) => Program;

const ETCD_QUOTA_BYTES = 8 * 2 ** 30;
const POLL_MS = 5;

const FLOTILLA = `
const { startEtcd } = await import(process.argv[1]);
const etcd = await startEtcd(JSON.parse(process.argv[2]));
process.once("SIGTERM", () => etcd.stop());
`;

/**
 * The URL of a checkout's `flotilla/etcd`, which its package.json gives. Resolving that name would find this checkout's
 * instead.
 */
function etcdEntryOf(checkout: string): string {
  const entry = JSON.parse(readFileSync(resolve(checkout, "package.json"), "utf8")).exports["./etcd"];
  return pathToFileURL(resolve(checkout, entry.default ?? entry)).href;
}

/** One member in a separate process. Its data survives a restart. */
export class Server implements AsyncDisposable {
  readonly name: string;
  readonly #url: string;
  readonly #launch: Launch;
  #process: Program | undefined;
  #client: Client | undefined;

  /** @param checkout the checkout whose build of flotilla is the server. Undefined: etcd. */
  static async create(name: string, checkout: string | undefined, parent: string): Promise<Server> {
    const directory = join(parent, name);
    await mkdir(directory);
    const [etcd] = (await etcdMembers(directory, 1, ["--quota-backend-bytes", `${ETCD_QUOTA_BYTES}`])) as [EtcdMember];
    return new Server(name, etcd.url, (verify) => {
      if (checkout === undefined) return etcd.start();
      const url = etcdEntryOf(checkout);
      const options = JSON.stringify({ peers: 1, port: Number(new URL(etcd.url).port), directory, verify });
      return startProcess(process.execPath, ["--input-type=module", "--eval", FLOTILLA, url, options]);
    });
  }

  private constructor(name: string, url: string, launch: Launch) {
    this.name = name;
    this.#url = url;
    this.#launch = launch;
  }

  get isRunning(): boolean {
    return this.#client !== undefined;
  }

  /** @throws Error when the server is not running. */
  get client(): Client {
    if (this.#client === undefined) throw new Error(`${this.name} is not running`);
    return this.#client;
  }

  /** The CPU time of all threads of the process so far, in steps of 10 ms. */
  cpuSeconds(): number {
    return cpuSecondsOf([this.#process?.pid ?? 0]);
  }

  /** Resolves when the server has answered a linearizable range. @throws Error when its process ends first. */
  async start(verify?: StartOptions["verify"]): Promise<void> {
    this.#process = this.#launch(verify);
    this.#client = await this.#process.ready(async () => {
      const client = new Client(this.#url);
      if (await client.revision().catch(() => 0)) return client;
      client.close();
      return undefined;
    }, POLL_MS);
  }

  /** Waits for a clean shutdown, however long it takes, so that the next start has nothing to recover. */
  async stop(): Promise<void> {
    const running = this.#process;
    if (!this.isRunning || running === undefined) return;
    this.#disconnect();
    process.kill(running.pid, "SIGTERM");
    await running.ended;
  }

  /** Terminates the process within seconds, whatever its state. Calls in flight fail. */
  async kill(): Promise<void> {
    this.#disconnect();
    await this.#process?.stop();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }

  #disconnect(): void {
    this.#client?.close();
    this.#client = undefined;
  }
}
