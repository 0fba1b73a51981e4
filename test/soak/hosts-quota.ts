import type { RaftError } from "../../src/base/errors/errors.ts";
import type * as hosts from "../../src/services/hosts/host.ts";
import { EtcdServers } from "../services/hosts/etcd-servers.ts";
import { sleep } from "./load.ts";
import { type Figures, runWithMegabytes } from "./script.ts";

const BLOCK_BYTES = 250_000;
const SNAPSHOTS = 10;
const WRITERS = 4;
/** How long no command may succeed, in milliseconds. */
const MAX_STALL_MS = 60_000;
/** How often etcd is asked for its size and its alarms, in milliseconds. */
const LOOK_MS = 500;

interface Seen {
  /** The snapshots that have the whole state. */
  snapshots: number;
  commands: number;
  largestDbSize: number;
  longestCallMs: number;
  succeededAt: number;
  isOver: boolean;
  /** How many calls have ended with each error. */
  readonly refusals: Map<string, number>;
}

/**
 * Overwrites a state of `megabytes` until ten snapshots of it were written, on an etcd whose quota is exactly what the
 * manual prescribes. Fails if etcd raises an alarm, or if no command succeeds for a minute.
 */
export async function hostsQuota({ megabytes, dist }: { megabytes: number; dist: boolean }): Promise<Figures> {
  const { Host }: typeof hosts = await import(
    dist ? "../../dist/services/hosts/host.js" : "../../src/services/hosts/host.ts"
  );
  const blocks = Math.ceil((megabytes * 1e6) / BLOCK_BYTES);
  const stateBytes = blocks * BLOCK_BYTES;
  const quotaBytes = 3 * stateBytes + (64 << 20);
  // etcd keeps so many requests in memory.
  const etcd = await EtcdServers.start(1, [`--quota-backend-bytes=${quotaBytes}`, "--snapshot-count=500"]);
  try {
    await etcd.ready();
    await using host = await Host.start({
      machine: { module: new URL("./fixtures/blocks.mjs", import.meta.url), options: { blockBytes: BLOCK_BYTES } },
      etcd: { hosts: etcd.hosts, prefix: "quota/", compact: true, quotaBytes },
    });
    const began = performance.now();
    const seen: Seen = {
      snapshots: 0,
      commands: 0,
      largestDbSize: 0,
      longestCallMs: 0,
      succeededAt: began,
      isOver: false,
      refusals: new Map(),
    };
    const figures = () => ({
      "state, bytes": stateBytes,
      "quota, bytes": quotaBytes,
      "largest dbSize, bytes": seen.largestDbSize,
      snapshots: seen.snapshots,
      commands: seen.commands,
      refusals: [...seen.refusals].map(([code, count]) => `${count} ${code}`).join(", ") || 0,
      "longest call, ms": Math.round(seen.longestCallMs),
      seconds: Math.round((performance.now() - began) / 1_000),
    });
    void countSnapshots(host, stateBytes, seen);
    void overwrite(host, blocks, seen);
    const failure = await watch(etcd, seen).finally(() => {
      seen.isOver = true;
    });
    if (failure !== undefined) throw new Error(`${failure}\n${JSON.stringify(figures(), undefined, 2)}`);
    return figures();
  } finally {
    await etcd.stop();
  }
}

async function countSnapshots(host: hosts.Host, stateBytes: number, seen: Seen): Promise<void> {
  for await (const event of host.events()) {
    if (event.type === "crash") console.error(`crash: ${event.error?.message}`);
    if (event.type !== "snapshot" || event.installed || event.bytes < stateBytes) continue;
    console.error(`snapshot ${++seen.snapshots}, largest dbSize ${seen.largestDbSize}`);
  }
}

/** Writes the blocks in rotation, until the run is over. */
async function overwrite(host: hosts.Host, blocks: number, seen: Seen): Promise<void> {
  let next = 0;
  const write = async () => {
    while (!seen.isOver) {
      const command = { number: next % blocks, data: Buffer.alloc(BLOCK_BYTES, next++ % 251) };
      const began = performance.now();
      const error = await host.propose(command, { timeoutMs: MAX_STALL_MS }).then(
        () => undefined,
        (refusal: RaftError) => refusal,
      );
      seen.longestCallMs = Math.max(seen.longestCallMs, performance.now() - began);
      if (error === undefined) {
        seen.commands++;
        seen.succeededAt = performance.now();
      } else {
        seen.refusals.set(error.code, (seen.refusals.get(error.code) ?? 0) + 1);
        await sleep(100);
      }
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
}

/** Polls etcd until all snapshots are written. @returns why the run has failed, if it has. */
async function watch(etcd: EtcdServers, seen: Seen): Promise<string | undefined> {
  do {
    await sleep(LOOK_MS);
    // A member answers late while it shrinks its file.
    const output = await etcd.ctl("endpoint", "status", "--write-out=json", "--command-timeout=120s");
    const [{ Status }] = JSON.parse(output) as [{ Status: { dbSize: number; errors?: string[] } }];
    seen.largestDbSize = Math.max(seen.largestDbSize, Status.dbSize);
    const alarm = Status.errors?.find((text) => text.includes("alarm"));
    if (alarm !== undefined) return `etcd has raised an alarm: ${alarm}`;
    if (performance.now() - seen.succeededAt > MAX_STALL_MS) return `no command has succeeded for ${MAX_STALL_MS} ms`;
  } while (seen.snapshots < SNAPSHOTS);
  return undefined;
}

await runWithMegabytes(import.meta, 500, hostsQuota);
