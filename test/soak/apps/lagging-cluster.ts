import { copyFileSync, linkSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { Supervisor } from "../../../src/actors/app/supervisor.ts";

// The cluster that test/soak/damage.ts damages: how it is written, and what it must hold.

/** Whether the peers share one directory, or each has its own. */
export type Layout = "directory" | "directories";

export const PATIENT = { timeoutMs: 60_000 };
/** p1 leads, p2 follows, and p3 lacks the last third of the keys. */
const PEERS = ["p1", "p2", "p3"] as const;
const KEYS_PER_PART = 12;

/** All acknowledged keys and values, in order. Every other value is long enough for a value file. */
export const ENTRIES: readonly (readonly [key: string, value: string])[] = Array.from(
  { length: 3 * KEYS_PER_PART },
  (_, at) => [`key ${at}`, `${at} `.repeat(at % 2 === 0 ? 5_000 : 20)],
);

/** The options for the cluster below `root`. */
export function optionsOf(layout: Layout, root: string) {
  const place =
    layout === "directory" ? { directory: root } : { directories: PEERS.map((id) => join(root, `of-${id}`)) };
  return { ...place, electionMs: [300, 600] } as const;
}

/** Copies a folder. A socket cannot be copied, so it gets a second name. */
export function copyTree(from: string, to: string): void {
  mkdirSync(to, { recursive: true });
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    const copy = entry.isDirectory() ? copyTree : entry.isSocket() ? linkSync : copyFileSync;
    copy(join(from, entry.name), join(to, entry.name));
  }
}

/**
 * Writes the cluster into `root` in two runs, and leaves the second one running.
 * @param older the folders for a copy after the first run, and for one in the middle of the second.
 */
export async function writeCluster(
  start: (options: ReturnType<typeof optionsOf>) => Promise<Supervisor>,
  layout: Layout,
  root: string,
  older: readonly [string, string],
): Promise<Supervisor> {
  const options = optionsOf(layout, root);
  for (const path of "directories" in options ? options.directories : [root]) mkdirSync(path, { recursive: true });
  const first = await start(options);
  await writePart(first, 0, PEERS);
  for (const peer of first.peers) await peer.snapshot();
  await first.stop();
  copyTree(root, older[0]);
  const second = await start(options);
  await writePart(second, 1, PEERS);
  copyTree(root, older[1]);
  await second.peer("p3").stop();
  await writePart(second, 2, ["p1", "p2"]);
  return second;
}

/** Writes a third of the keys through p1, and waits until these peers have applied them. */
async function writePart(supervisor: Supervisor, part: number, peers: readonly string[]): Promise<void> {
  for (const id of peers) await supervisor.peer(id).start();
  await supervisor.transferLeadership("p1", PATIENT);
  let minIndex = 0;
  for (const [key, value] of ENTRIES.slice(part * KEYS_PER_PART, (part + 1) * KEYS_PER_PART)) {
    minIndex = (await supervisor.propose({ op: "put", key, value }, PATIENT)).index;
  }
  for (const id of peers) {
    await supervisor.peer(id).query({ op: "get", key: "any" }, { consistency: "local", minIndex, ...PATIENT });
  }
}
