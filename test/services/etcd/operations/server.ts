import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { command } from "../../../built/command.ts";
import { ETCD, ETCD_VARIABLES } from "./etcd-program.ts";
import { consecutivePorts } from "./ports.ts";

/** What both servers are started with. Paths are relative to a copy of the certificates' folder. */
export interface Settings {
  readonly isTls?: boolean;
  /** Separated by spaces. */
  readonly flags?: string;
  readonly variables?: Readonly<Record<string, string>>;
  /** Lines of a configuration file. */
  readonly file?: readonly string[];
}

/** What each server prints once it serves clients. */
const SERVING = /serving (?:insecure )?client requests on|v3 API is served at/;

/** The process of `etcd` or `flotilla etcd`, with one member. */
export class Server {
  readonly url: string;
  /** Resolves with true once it serves clients, or with false if it exits first. */
  readonly starts: Promise<boolean>;
  /** What it has printed. */
  output = "";
  readonly #folder: string;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown>;

  static async launch(kind: "etcd" | "flotilla", settings: Settings, certificates: string): Promise<Server> {
    const folder = mkdtempSync(join(tmpdir(), "flotilla-settings-"));
    cpSync(certificates, folder, { recursive: true });
    const port = await consecutivePorts(2);
    const url = `${settings.isTls ? "https" : "http"}://127.0.0.1:${port}`;
    const peerUrl = `http://127.0.0.1:${port + 1}`;
    const common = Object.entries({
      name: "one",
      "listen-client-urls": url,
      "advertise-client-urls": url,
      "listen-peer-urls": peerUrl,
      "initial-advertise-peer-urls": peerUrl,
      "initial-cluster": `one=${peerUrl}`,
      "unsafe-no-fsync": true,
    });
    const args = settings.flags?.split(" ") ?? [];
    if (settings.file === undefined) args.push(...common.map(([name, value]) => `--${name}=${value}`));
    else {
      const lines = [...common.map(([name, value]) => `${name}: ${value}`), ...settings.file];
      writeFileSync(join(folder, "etcd.yml"), lines.join("\n"));
      args.push("--config-file=etcd.yml");
    }
    const options = { cwd: folder, env: { ...process.env, ...settings.variables } };
    if (kind === "flotilla")
      return new Server(url, folder, spawn(process.execPath, [command(), "etcd", ...args], options));
    return new Server(url, folder, spawn(ETCD, args, { ...options, env: { ...options.env, ...ETCD_VARIABLES } }));
  }

  private constructor(url: string, folder: string, child: ChildProcessWithoutNullStreams) {
    this.url = url;
    this.#folder = folder;
    this.#child = child;
    this.#closed = once(child, "close");
    this.starts = new Promise((resolve, reject) => {
      const onData = (chunk: Buffer) => {
        this.output += chunk;
        if (SERVING.test(this.output)) resolve(true);
      };
      child.stdout.on("data", onData);
      child.stderr.on("data", onData);
      this.#closed.then(() => resolve(false), reject);
    });
  }

  read(file: string): Buffer {
    return readFileSync(join(this.#folder, file));
  }

  write(file: string, content: Buffer): void {
    writeFileSync(join(this.#folder, file), content);
  }

  /** Ends the process, and deletes its files. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    this.#child.kill(signal);
    await this.#closed;
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
