import { setTimeout as sleep } from "node:timers/promises";
import type { Supervisor } from "../../src/index.ts";

/** Resolves when all peers have applied the entries that any of them has now. */
export async function upToDate({ peers }: Pick<Supervisor, "peers">): Promise<void> {
  const statuses = () => Promise.all(peers.map((peer) => peer.status()));
  const end = Math.max(...(await statuses()).map(({ lastIndex }) => lastIndex));
  while ((await statuses()).some(({ lastApplied }) => lastApplied < end)) await sleep(20);
}
