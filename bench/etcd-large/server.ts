import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { cpuSecondsOf, freePorts, type RivalProcess, startProcess } from "../../src/cli/bench/versus/process.ts";
import type { StartOptions } from "../../src/etcd/index.ts";
import { Client } from "./client.ts";

/** A server under test: etcd, or flotilla as built in a checkout. */
export interface Contestant {
  readonly name: string;
  readonly checkout?: string;
}

const ETCD_QUOTA_BYTES = 8 * 2 ** 30;
const POLL_MS = 5;

const FLOTILLA = `
const { startEtcd } = await import(process.argv[1]);
const etcd = await startEtcd(JSON.parse(process.argv[2]));
process.once("SIGTERM", () => etcd.stop());
`;

/** One member in a separate process. Its data survives a restart. */
export class Server {
  readonly contestant: Contestant;
  readonly #folder: string;
  readonly #ports: readonly number[];
  #process: RivalProcess | undefined;
  #client: Client | undefined;

  static async create(contestant: Contestant, parent: string): Promise<Server> {
    return new Server(contestant, join(parent, contestant.name), await freePorts(2));
  }

  private constructor(contestant: Contestant, folder: string, ports: readonly number[]) {
    this.contestant = contestant;
    this.#folder = folder;
    this.#ports = ports;
    mkdirSync(folder);
  }

  get isRunning(): boolean {
    return this.#client !== undefined;
  }

  /** @throws Error when the server is not running. */
  get client(): Client {
    if (this.#client === undefined) throw new Error(`${this.contestant.name} is not running`);
    return this.#client;
  }

  /** The CPU time of all threads of the process so far, in steps of 10 ms. */
  cpuSeconds(): number {
    return cpuSecondsOf([this.#process?.pid ?? 0]) ?? Number.NaN;
  }

  /** Resolves when the server has answered a linearizable range. @throws Error when its process ends first. */
  async start(verify?: StartOptions["verify"]): Promise<void> {
    const started = this.#launch(verify);
    this.#process = started;
    let hasEnded = false;
    started.ended.then(() => {
      hasEnded = true;
    });
    while (!hasEnded) {
      const client = new Client(this.#url(0));
      if (await client.revision().catch(() => 0)) {
        this.#client = client;
        return;
      }
      client.close();
      await delay(POLL_MS);
    }
    throw new Error(`the process ended: ${started.output()}`);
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

  #disconnect(): void {
    this.#client?.close();
    this.#client = undefined;
  }

  #url(at: number): string {
    return `http://127.0.0.1:${this.#ports[at]}`;
  }

  #launch(verify: StartOptions["verify"]): RivalProcess {
    const { checkout } = this.contestant;
    const directory = join(this.#folder, "data");
    if (checkout !== undefined) {
      const module = pathToFileURL(resolve(checkout, "dist/etcd/index.js")).href;
      const options = JSON.stringify({ peers: 1, port: this.#ports[0], directory, verify });
      return startProcess(process.execPath, ["--input-type=module", "--eval", FLOTILLA, module, options]);
    }
    const [clients, peers] = [this.#url(0), this.#url(1)];
    const flags = [
      ...["--data-dir", directory, "--quota-backend-bytes", String(ETCD_QUOTA_BYTES)],
      ...["--logger", "zap", "--log-level", "error"],
      ...["--listen-client-urls", clients, "--advertise-client-urls", clients],
      ...["--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", `default=${peers}`],
    ];
    return startProcess("etcd", flags, { env: { ETCD_UNSUPPORTED_ARCH: process.arch } });
  }
}
