import type { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { ENTRIES } from "../apps/lagging-cluster.ts";
import { sleep } from "../load.ts";

/** How long a cluster may take to answer or fail, and then to heal. */
const LIMIT = { timeoutMs: 30_000 };
/** The errors that tell an operator that stored data is the problem. */
const CLEAR = new Set<unknown>(["ERR_STORAGE_CORRUPT", "ERR_STORAGE_LOST", "ERR_DIRECTORY_ABSENT"]);

/** What has become of a damaged cluster. */
export interface Outcome {
  /**
   * - `harmless`, `repaired`: all data is there, on three voters, which are the old ones or not;
   * - `right`: all data is there, and healing was not waited for;
   * - `refused`: nothing is served, and the error is clear;
   * - `lost the last write`, `lost writes`: the cluster serves without acknowledged data;
   * - `unclear`: anything else.
   */
  readonly kind: "harmless" | "repaired" | "right" | "refused" | "lost the last write" | "lost writes" | "unclear";
  readonly detail?: string;
}

/** Starts a damaged cluster, checks it, and stops it. @param mustHeal whether to wait for three sound voters. */
export async function outcomeOf(start: () => Promise<Supervisor>, mustHeal: boolean): Promise<Outcome> {
  let supervisor: Supervisor | undefined;
  const ended = new AbortController();
  try {
    supervisor = await start();
    const cluster = supervisor;
    const lost = await Promise.race([
      lostKeys((query) => cluster.query(query, LIMIT)),
      failureOfMajority(cluster, ended.signal),
    ]);
    if (lost.length > 0) {
      return { kind: lost[0] === ENTRIES.at(-1)?.[0] ? "lost the last write" : "lost writes", detail: lost.join() };
    }
    if (!mustHeal) return { kind: "right" };
    await heal(cluster);
    return { kind: cluster.configuration.removed.length > 0 ? "repaired" : "harmless" };
  } catch (error) {
    const { code, message } = error as { code?: string; message?: string };
    return { kind: CLEAR.has(code) ? "refused" : "unclear", detail: `${code}: ${message}` };
  } finally {
    ended.abort();
    await supervisor?.stop();
  }
}

/** The keys that do not have their acknowledged values. */
async function lostKeys(ask: (query: object) => Promise<unknown>): Promise<string[]> {
  const found = await Promise.all(ENTRIES.map(([key]) => ask({ op: "get", key })));
  return ENTRIES.filter(([, value], at) => found[at] !== value).map(([key]) => key);
}

/** Rejects with the error of a peer once two of them cannot start. */
async function failureOfMajority(supervisor: Supervisor, signal: AbortSignal): Promise<string[]> {
  for (; !signal.aborted; await sleep(50)) {
    const errors: unknown[] = [];
    for (const peer of supervisor.peers) {
      const status = await peer.status().catch(() => undefined);
      if (status?.state !== "given-up" && status?.state !== "down") continue;
      await peer.start().catch((error: { code?: string }) => CLEAR.has(error.code) && errors.push(error));
    }
    if (errors.length >= 2) throw errors[0];
  }
  return [];
}

/** Waits until each of three voters has all the data and a new write. */
async function heal(supervisor: Supervisor): Promise<void> {
  const { index } = await supervisor.session().propose({ op: "put", key: "new", value: 1 }, LIMIT);
  for (const deadline = performance.now() + LIMIT.timeoutMs; ; await sleep(20)) {
    const { voters, learners } = supervisor.configuration;
    const statuses = await Promise.all(supervisor.peers.map((peer) => peer.status().catch(() => undefined)));
    const ready = statuses.filter((status) => status?.state === "up" && status.lastApplied >= index);
    if (voters.length === 3 && learners.length === 0 && voters.every((id) => ready.some((one) => one?.id === id)))
      break;
    if (performance.now() > deadline) {
      const states = statuses.map((status) => `${status?.id} is ${status?.state} at ${status?.lastApplied}`);
      throw new Error(`the cluster has not healed: voters ${voters}; ${states.join(", ")}`);
    }
  }
  for (const id of supervisor.configuration.voters) {
    const lost = await lostKeys((query) => supervisor.peer(id).query(query, { consistency: "local", ...LIMIT }));
    if (lost.length > 0) throw new Error(`${id} lacks ${lost.join()}`);
  }
}
