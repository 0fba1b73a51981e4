import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, type TestContext, test } from "vitest";
import { isSoak } from "../../built/seed.ts";
import { isInstalled } from "../../fixtures/programs.ts";
import { call, eventually, retry } from "./operations/calls.ts";
import { type Cluster, etcdCluster, flotillaCluster } from "./operations/clusters.ts";

// Three members of etcd and of flotilla get the same outages, and a client that keeps its endpoints and renews its
// lease observes the same.

/** In seconds. A lease that outlasts any test. */
const LONG_TTL = 600;
/** In seconds. Outages exceed it, and it is still far longer than a starved client needs for a renewal. */
const SHORT_TTL = 12;
const LOCK = Buffer.from("lock");
const OTHER = Buffer.from("other");

interface Outage {
  readonly name: string;
  readonly ttl: number;
  /** Causes the outage and ends it. @returns what the client observes meanwhile. */
  readonly run: (cluster: Cluster) => Promise<unknown>;
  readonly expected: unknown;
}

/** The members' URLs, with the leader's first. */
async function leaderFirst({ urls }: Cluster): Promise<string[]> {
  for (; ; await sleep(100)) {
    for (const url of urls) {
      const { header, leader } = await retry(url, "Maintenance/Status", {});
      if (header.member_id === leader) return [url, ...urls.filter((other) => other !== url)];
    }
  }
}

async function write(url: string, timeoutMs = 10_000): Promise<string> {
  return (await call(url, "KV/Put", { key: OTHER }, { timeoutMs })).outcome;
}

async function readLocally(url: string): Promise<string> {
  return (await call(url, "KV/Range", { key: LOCK, serializable: true })).outcome;
}

/** Kills one member, and brings it back with `recover`. */
async function loseOne(cluster: Cluster, url: string, recover: "start" | "replace"): Promise<unknown> {
  await cluster.kill(url);
  const killed = await eventually("closed", () => readLocally(url));
  const others = cluster.urls.filter((other) => other !== url);
  const writes = await Promise.all(others.map((other) => eventually("ok", () => write(other))));
  await cluster[recover](url);
  return { killed, writes };
}
const ONE_LOST = { killed: "closed", writes: ["ok", "ok"] };

/** Kills all members but one, for longer than the short TTL. */
async function loseQuorum(cluster: Cluster, [survivor = "", ...others]: readonly string[]): Promise<unknown> {
  await Promise.all(others.map((url) => cluster.kill(url)));
  const [outcome] = await Promise.all([write(survivor, 2_000), outlastLease()]);
  const localRead = await readLocally(survivor);
  await Promise.all(others.map((url) => cluster.start(url)));
  return { isWritten: outcome === "ok", localRead };
}
const QUORUM_LOST = { isWritten: false, localRead: "ok" };

const outlastLease = () => sleep((SHORT_TTL + 2) * 1_000);

const OUTAGES: readonly Outage[] = [
  {
    name: "the quorum is lost for longer than the TTL, and the leader survives",
    ttl: SHORT_TTL,
    run: async (cluster) => loseQuorum(cluster, await leaderFirst(cluster)),
    expected: QUORUM_LOST,
  },
  {
    name: "the quorum is lost for longer than the TTL, and a follower survives",
    ttl: SHORT_TTL,
    run: async (cluster) => loseQuorum(cluster, (await leaderFirst(cluster)).reverse()),
    expected: QUORUM_LOST,
  },
  {
    name: "everything is down for longer than the TTL, and restarts",
    ttl: SHORT_TTL,
    async run(cluster) {
      await cluster.stopAll();
      const reads = await Promise.all(cluster.urls.map(readLocally));
      await outlastLease();
      await cluster.startAll();
      return reads;
    },
    expected: ["closed", "closed", "closed"],
  },
  {
    name: "a follower is down",
    ttl: LONG_TTL,
    run: async (cluster) => loseOne(cluster, (await leaderFirst(cluster))[1] ?? "", "start"),
    expected: ONE_LOST,
  },
  {
    name: "the leader is killed",
    ttl: LONG_TTL,
    run: async (cluster) => loseOne(cluster, (await leaderFirst(cluster))[0] ?? "", "start"),
    expected: ONE_LOST,
  },
  {
    name: "the first member is replaced",
    ttl: LONG_TTL,
    run: (cluster) => loseOne(cluster, cluster.urls[0] ?? "", "replace"),
    expected: ONE_LOST,
  },
];

/** Renews a lease at one endpoint until the signal aborts. */
async function keepAlive(url: string, ID: string, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await call(url, "Lease/LeaseKeepAlive", { ID }, { timeoutMs: 3_000 });
    await sleep(500);
  }
}

/** What an endpoint knows of the lock and the cluster, once it accepts writes. */
async function viewAt(url: string, ID: string): Promise<unknown> {
  await retry(url, "KV/Put", { key: OTHER });
  const { TTL } = await retry(url, "Lease/LeaseKeepAlive", { ID });
  const { kvs } = await retry(url, "KV/Range", { key: LOCK });
  const { members } = await retry(url, "Cluster/MemberList", {});
  return { ttl: Number(TTL), holder: kvs[0]?.lease, members: members.length };
}

/**
 * Grants a lease, and looks it up just before its TTL has passed. Slowness can hide an early end, but not cause one.
 * @returns whether it was gone before its TTL, and whether it ends at all.
 */
async function lifeOfLease(url: string): Promise<unknown> {
  const TTL = 2;
  const earliestEnd = performance.now() + TTL * 1_000;
  const { ID } = await retry(url, "Lease/LeaseGrant", { TTL });
  const isGone = async () => (await retry(url, "Lease/LeaseTimeToLive", { ID })).TTL === "-1";
  await sleep(Math.max(0, earliestEnd - 20 - performance.now()));
  const isEarly = (await isGone()) && performance.now() < earliestEnd;
  return { isEarly, ends: await eventually(true, isGone) };
}

const KINDS = ["etcd", "flotilla"] as const;

/** Starts a cluster that ends with the test. It resolves once every member serves. */
async function startCluster(kind: (typeof KINDS)[number], { onTestFinished }: TestContext): Promise<Cluster> {
  const folder = mkdtempSync(join(tmpdir(), "flotilla-outages-"));
  const cluster = await (kind === "etcd" ? etcdCluster : flotillaCluster)(folder);
  onTestFinished(async () => {
    await cluster.stopAll();
    rmSync(folder, { recursive: true });
  });
  for (const url of cluster.urls) await retry(url, "KV/Put", { key: OTHER });
  return cluster;
}

describe.skipIf(!isInstalled("etcd")).concurrent("outages", () => {
  // Each process of etcd has a listener that ends it when this process exits.
  beforeAll(() => {
    const limit = process.getMaxListeners();
    process.setMaxListeners(limit + 3 * (OUTAGES.length + 1));
    return () => void process.setMaxListeners(limit);
  });

  for (const [at, { name, ttl, run, expected }] of OUTAGES.entries()) {
    // The runs on etcd only confirm the expectations, so most are left to the soak.
    test.for(isSoak() || at === 0 ? KINDS : (["flotilla"] as const))(`%s: ${name}`, async (kind, context) => {
      const cluster = await startCluster(kind, context);
      const { urls } = cluster;
      const { ID } = await retry(urls[0] ?? "", "Lease/LeaseGrant", { TTL: ttl });
      const end = new AbortController();
      const renewals = urls.map((url) => keepAlive(url, ID, end.signal));
      try {
        await retry(urls[0] ?? "", "KV/Put", { key: LOCK, lease: ID });
        context.expect(await run(cluster)).toEqual(expected);
        const views = await Promise.all(urls.map((url) => viewAt(url, ID)));
        context.expect(views).toEqual(urls.map(() => ({ ttl, holder: ID, members: 3 })));
      } finally {
        end.abort();
        await Promise.all(renewals);
      }
    });
  }

  test.for(KINDS)("%s: a lease that is not renewed ends, but never before its TTL", async (kind, context) => {
    const { urls } = await startCluster(kind, context);
    // The grants are spread over the period of any timer that a server may have.
    const lives = await Promise.all(
      Array.from({ length: 30 }, (_, at) => sleep(at * 17).then(() => lifeOfLease(urls[at % urls.length] ?? ""))),
    );
    context.expect(lives).toEqual(lives.map(() => ({ isEarly: false, ends: true })));
  });
});
