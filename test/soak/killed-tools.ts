import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type * as backupsModule from "../../src/actors/app/backups.ts";
import type { Supervisor } from "../../src/actors/app/supervisor.ts";
import type * as rebuildModule from "../../src/cluster/backup/rebuild.ts";
import { findCluster, storedPeersOf } from "../../src/cluster/directory/stored-cluster.ts";
import type * as etcdModule from "../../src/services/etcd/index.ts";
import type * as hostsModule from "../../src/services/hosts/index.ts";
import { backupOf } from "../../src/storage/backup/write-backup.ts";
import { openForReading } from "../../src/storage/inspection/lmdb-reader.ts";
import { readMeta } from "../../src/storage/tables/layout.ts";
import { Draw } from "../../src/tools/testing/simulator/draw.ts";
import { catchUp } from "./kills/catch-up.ts";
import { runKilled } from "./kills/run-killed.ts";
import { type Figures, loadFlotilla, runAsScript, type SoakOptions } from "./script.ts";

/*
 * Kills `flotilla restore`, `rebuild` and `move` at each of their file operations and requests to etcd, repeats the
 * procedure, and checks that every store then holds what it does after a run without a kill.
 *
 * What a start finds changes only with a rename. So after each, except those of locks and spares, and at the last point,
 * there is a second kill, followed by a start of the cluster. That must be refused with advice, or else serve the right
 * data and acknowledge a command. After the repetition, every peer must serve the data and that command.
 *
 *     npm run build && [ONLY=<regexp>] node test/soak/killed-tools.ts --dist [--times <points per procedure>] [--seed <n>]
 */

const TOOLS = ["restore", "rebuild", "move", "move --back"] as const;
type Tool = (typeof TOOLS)[number];

const PATIENT = { timeoutMs: 60_000 };
const GET = { op: "get", key: "k" } as const;
/** The first part is in the snapshot, and the second in the log. */
const PARTS = ["a".repeat(100_000), "b"];
/** The operations after which a start is tried. */
const DECISIVE = /^(rename (?!.*\/(\.?lock|cluster\.spare))|last)/;
/** A header that is the same for all stores: its term is above theirs. */
const ORIGIN = { flotilla: "", time: "", cluster: "", peers: [], currentTerm: Number.MAX_SAFE_INTEGER };

export interface KilledToolsOptions extends SoakOptions {
  /** Node's arguments that run the command `flotilla`. */
  readonly command?: readonly string[];
  /** The numbers of directories to try. Default: both. */
  readonly counts?: readonly (1 | 3)[];
  /** Selects procedures by their description, such as `rebuild, one directory`. Default: all. */
  readonly only?: RegExp;
  /** Whether to try a start in between after this operation; `last` stands for the last point. Default: always. */
  readonly startsAfter?: (procedure: string, operation: string) => boolean;
}

export async function killedTools(options: KilledToolsOptions): Promise<Figures> {
  const { times, seed, dist, command = commandOf(dist), counts = [1, 3], startsAfter = () => true } = options;
  const root = realpathSync(mkdtempSync(join(tmpdir(), "flotilla-killed-")));
  const { startEtcd } = await load<typeof etcdModule>("services/etcd/index", dist);
  const server = await startEtcd({ peers: 1, durability: "process" });
  const figures: Record<string, string> = {};
  try {
    for (const count of counts) {
      const stage = new Stage(join(root, `${count}`), count, server.hosts, command, dist);
      await stage.create();
      for (const tool of TOOLS) {
        const name = `${tool}, ${count === 1 ? "one directory" : "three directories"}`;
        if (options.only?.test(name) === false) continue;
        const operations = await stage.list(tool);
        const points = operations.map((_, at) => at + 1);
        const explain = (at: number) => (cause: unknown) => {
          throw new Error(`${name}: killed before operation ${at}, ${operations[at - 1]}`, { cause });
        };
        const sample = new Draw(seed, name).shuffled(points).slice(0, times);
        let killed = 0;
        for (const at of sample) if (await stage.repeat(tool, at).catch(explain(at))) killed++;
        const outcomes = { refused: 0, served: 0 };
        for (const at of points) {
          const before = at === points.length ? "last" : (operations[at - 2] ?? "");
          if (!DECISIVE.test(before) || !startsAfter(name, before)) continue;
          outcomes[await stage.startAndRepeat(tool, at).catch(explain(at))]++;
        }
        const starts = `starts in between: ${outcomes.refused} refused, ${outcomes.served} served`;
        figures[name] = `${killed} of ${points.length} points killed and finished; ${starts}`;
        if (dist) console.error(`${name}: ${figures[name]}`);
      }
    }
    return figures;
  } finally {
    await server.stop();
    rmSync(root, { recursive: true, force: true });
  }
}

function commandOf(dist: boolean): string[] {
  const pathOf = (file: string) => fileURLToPath(new URL(file, import.meta.url));
  return dist ? [pathOf("../../dist/cli/main.js")] : [pathOf("../../src/cli/main.ts")];
}

function load<Module>(name: string, dist: boolean): Promise<Module> {
  return import(dist ? `../../dist/${name}.js` : `../../src/${name}.ts`);
}

/** The directories of one cluster, with a copy, a backup and a prefix in etcd from which each attempt begins. */
class Stage {
  readonly #folder: string;
  readonly #live: string;
  readonly #directories: readonly string[];
  readonly #hosts: readonly string[];
  readonly #command: readonly string[];
  readonly #dist: boolean;
  #moves = 0;
  /** What each store holds after a run that was not killed. */
  #expected: readonly string[] = [];

  constructor(folder: string, count: number, hosts: readonly string[], command: readonly string[], dist: boolean) {
    this.#folder = folder;
    this.#live = join(folder, "live");
    this.#directories = ["a", "b", "c"].slice(0, count).map((name) => join(this.#live, name));
    this.#hosts = hosts;
    this.#command = command;
    this.#dist = dist;
  }

  async create(): Promise<void> {
    for (const path of this.#directories) mkdirSync(path, { recursive: true });
    await this.#running(async (cluster) => {
      for (const value of PARTS) {
        await cluster.session().propose({ op: "append", key: "k", value }, PATIENT);
        await catchUp(cluster);
        if (value === PARTS[0]) for (const peer of cluster.peers) await peer.snapshot();
      }
      await cluster.backup(join(this.#folder, "backup"));
    });
    cpSync(this.#live, join(this.#folder, "template"), { recursive: true });
    await this.#run(["move", ...this.#directories, ...this.#etcdFlags("source")]);
  }

  /** The operations of a run that is not killed. */
  async list(tool: Tool): Promise<readonly string[]> {
    const { code, stderr, operations } = await this.#kill(this.#prepare(tool), undefined);
    assert.equal(code, 0, stderr);
    this.#expected = await this.#digests();
    return operations;
  }

  /** Kills the tool, repeats it, and checks the stores. @returns false if it ended before that point. */
  async repeat(tool: Tool, at: number): Promise<boolean> {
    const { isKilled, code, stderr, operations } = await this.#kill(this.#prepare(tool), at);
    // The number of writes to a socket varies a little.
    if (isKilled) await this.#expectEnd(operations, this.#runHere(tool));
    else assert.equal(code, 0, stderr);
    assert.deepEqual(await this.#digests(), this.#expected);
    if (tool === "move") await this.#checkHost(PARTS.join(""));
    return isKilled;
  }

  /** Kills the tool, starts the cluster, repeats the tool, and checks what is served then. */
  async startAndRepeat(tool: Tool, at: number): Promise<"served" | "refused"> {
    const args = this.#prepare(tool);
    const { isKilled, operations } = await this.#kill(args, at);
    const outcome = await this.#startBetween(tool);
    if (isKilled || tool === "move") await this.#expectEnd(operations, this.#run(args));
    const expected = PARTS.join("") + (outcome === "served" ? "c" : "");
    if (tool === "move") await this.#checkHost(expected);
    else await this.#checkCluster(expected);
    return outcome;
  }

  /**
   * Waits for a repetition. `move --back` closes its connection after it has removed the last marker. A kill then
   * leaves a complete cluster, and the repetition must say so.
   * @param operations those of the killed run.
   */
  async #expectEnd(operations: readonly string[], repetition: Promise<unknown>): Promise<void> {
    const wasComplete = operations.slice(0, -1).includes(`unlink ${this.#directories.at(-1)}/.restoring`);
    await (wasComplete ? assert.rejects(repetition, /completely restored from the same data/) : repetition);
  }

  /** Does what the command does, without the cost of a process. */
  async #runHere(tool: Tool): Promise<unknown> {
    const { restore } = await load<typeof backupsModule>("actors/app/backups", this.#dist);
    const { rebuildPeers } = await load<typeof rebuildModule>("cluster/backup/rebuild", this.#dist);
    const { moveFromEtcd, moveToEtcd } = await load<typeof hostsModule>("services/hosts/index", this.#dist);
    const target = this.#directories.length === 1 ? (this.#directories[0] as string) : this.#directories;
    if (tool === "restore") return restore(join(this.#folder, "backup"), target);
    if (tool === "rebuild") return rebuildPeers(target, ["p2"]);
    if (tool === "move") return moveToEtcd(target, { hosts: this.#hosts, prefix: this.#prefix(this.#moves) });
    return moveFromEtcd({ hosts: this.#hosts, prefix: this.#prefix("source") }, target);
  }

  /** A digest of each peer's snapshot and log. Checks that the stores are the recorded ones, and that nothing else remains. */
  async #digests(): Promise<string[]> {
    for (const path of this.#directories) {
      const remains = readdirSync(path).filter((name) => /^(lock|\.lock-.*|\.restoring|.*\.new)$/.test(name));
      assert.deepEqual(remains, []);
    }
    const found = findCluster(this.#directories);
    const digests: string[] = [];
    for (const { id, path, store, absence } of storedPeersOf(found)) {
      assert.ifError(absence);
      const records = await openForReading(path, true);
      try {
        assert.deepEqual(readMeta(records, "identity"), { cluster: found.identity.cluster, peer: id, store });
        const hash = createHash("sha256");
        for (const parts of backupOf(records, ORIGIN)) for (const part of parts) hash.update(part);
        digests.push(hash.digest("hex"));
      } finally {
        await records.close();
      }
    }
    return digests;
  }

  /** Resets the directories. @returns the tool's arguments. */
  #prepare(tool: Tool): string[] {
    const directories = this.#directories;
    rmSync(this.#live, { recursive: true });
    if (tool === "restore" || tool === "move --back") {
      // A single directory is created by the tool.
      for (const path of directories.length === 1 ? [this.#live] : directories) mkdirSync(path, { recursive: true });
      if (tool === "restore") return ["restore", join(this.#folder, "backup"), ...directories];
      return ["move", "--back", ...directories, ...this.#etcdFlags("source")];
    }
    cpSync(join(this.#folder, "template"), this.#live, { recursive: true });
    if (tool === "move") return ["move", ...directories, ...this.#etcdFlags(++this.#moves)];
    const [first = "", second] = directories;
    if (second === undefined) truncateSync(join(first, "p2", "data.mdb"), 100);
    else {
      rmSync(second, { recursive: true });
      mkdirSync(second);
    }
    return ["rebuild", ...directories, "p2"];
  }

  async #startBetween(tool: Tool): Promise<"served" | "refused"> {
    let isUp = false;
    try {
      await this.#running(async (cluster) => {
        isUp = true;
        assert.ok((await cluster.query(GET, PATIENT)) === PARTS.join(""), "a start in between has the wrong data");
        await cluster.session().propose({ op: "append", key: "k", value: "c" }, PATIENT);
      });
      return "served";
    } catch (error) {
      if (isUp || tool === "rebuild" || tool === "move") throw error;
      assert.match((error as Error).message, /repeating the same restore, move/);
      return "refused";
    }
  }

  async #checkCluster(expected: string): Promise<void> {
    await this.#running(async (cluster) => {
      assert.equal(cluster.peers.length, 3);
      await catchUp(cluster);
      for (const peer of cluster.peers) {
        assert.ok(
          (await peer.query(GET, { ...PATIENT, consistency: "local" })) === expected,
          `${peer.id} has the wrong data`,
        );
      }
    });
  }

  async #checkHost(expected: string): Promise<void> {
    const { Host } = await load<typeof hostsModule>("services/hosts/index", this.#dist);
    const host = await Host.start({ etcd: { hosts: this.#hosts, prefix: this.#prefix(this.#moves) } });
    try {
      assert.ok((await host.query(GET, PATIENT)) === expected, "the host has the wrong data");
    } finally {
      await host.stop();
    }
  }

  async #running(use: (cluster: Supervisor) => Promise<void>): Promise<void> {
    const { Supervisor } = await loadFlotilla(this.#dist);
    const directories = this.#directories;
    const cluster = await Supervisor.start(directories.length === 1 ? { directory: directories[0] } : { directories });
    try {
      await use(cluster);
    } finally {
      await cluster.stop();
    }
  }

  #kill(args: readonly string[], at: number | undefined) {
    return runKilled([...this.#command, ...args], { roots: [this.#live], at, network: true });
  }

  async #run(args: readonly string[]): Promise<void> {
    await promisify(execFile)(process.execPath, [...this.#command, ...args]);
  }

  #prefix(name: string | number): string {
    return `${this.#directories.length}/${name}/`;
  }

  #etcdFlags(name: string | number): string[] {
    return ["--etcd", this.#hosts.join(), "--prefix", this.#prefix(name)];
  }
}

await runAsScript(import.meta, Number.POSITIVE_INFINITY, (options) =>
  killedTools({ ...options, only: new RegExp(process.env["ONLY"] ?? "") }),
);
