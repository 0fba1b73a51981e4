import { describe, expect, it } from "vitest";
import { KvClient } from "../../../../src/cluster/kv/client.ts";
import type { RaftError } from "../../../../src/index.ts";
import type { ClusterOptions, TestCluster } from "../../../../src/tools/testing/index.ts";
import type { TillOptions } from "./fixtures/till.ts";
import type { WalletOptions } from "./fixtures/wallet.ts";

// `redeploy`, with one body of tests for both kinds of cluster.

/** The releases of the fixtures. @param locate finds a module in the folder `fixtures`. */
export function machinesOf(locate: (file: string) => URL | string) {
  return {
    wallet: (options: WalletOptions = {}) => ({ module: locate("wallet.ts"), options }),
    till: (options: TillOptions = {}) => ({ module: locate("till.ts"), options }),
  };
}

export const PATIENT = { timeoutMs: 60_000 };
export const KILL = { kill: true };
const RESTORED = { restored: true };
const STOPPED = { code: "ERR_STOPPED" };

const refusal = (message: RegExp) => ({ code: "ERR_MACHINE_MODULE", message: expect.stringMatching(message) });
const errorOf = (call: Promise<unknown>) => call.catch((error: RaftError) => error);
const deposit = (cluster: TestCluster, amount: number) => cluster.session().propose(amount, PATIENT);
const totalOf = (cluster: TestCluster) => cluster.query("total", PATIENT);

async function statesOf(cluster: TestCluster): Promise<string[]> {
  const statuses = await Promise.all(cluster.peers.map((peer) => peer.status()));
  return statuses.map(({ state }) => state);
}

/** Deposits, and waits until all peers have applied that. */
async function depositOnAll(cluster: TestCluster, amount: number): Promise<void> {
  await cluster.wait((await deposit(cluster, amount)).index, cluster.peers.length);
}

/** @param fewPeers the size of the cluster in those cases that do not depend on it. */
export function redeploys(
  start: (options: ClusterOptions) => Promise<TestCluster>,
  { wallet, till }: ReturnType<typeof machinesOf>,
  fewPeers = 3,
): void {
  const startSmall = (options: ClusterOptions) => start({ ...options, peers: fewPeers });

  describe("the rules of a deploy", () => {
    it("a clean stop leaves nothing to replay, so any code may follow", async () => {
      await using cluster = await start({ machine: wallet() });
      await deposit(cluster, 10);
      expect(await cluster.redeploy(wallet({ fee: 1 }))).toBe(cluster);
      expect(await statesOf(cluster)).toEqual(["up", "up", "up"]);
      await deposit(cluster, 10);
      await cluster.redeploy(wallet({ version: 2, fee: 2 }));
      expect((await deposit(cluster, 10)).result).toBe(27);
    });

    it("after a restore only a machine that keeps the old rules starts, and the previous one still does", async () => {
      await using cluster = await startSmall({ machine: wallet() });
      await depositOnAll(cluster, 10);
      await expect(cluster.redeploy(wallet({ fee: 1 }), RESTORED)).rejects.toMatchObject(
        refusal(/options .* changed.*no copy of it, as after a restore/),
      );
      expect(await statesOf(cluster)).not.toContain("up");
      await expect(cluster.peer("p1").start()).rejects.toMatchObject(STOPPED);
      await expect(cluster.redeploy(wallet({ version: 2 }), RESTORED)).rejects.toMatchObject(
        refusal(/appliesSince = 2/),
      );
      await cluster.redeploy(wallet());
      expect(await totalOf(cluster)).toBe(10);
      // The replayed command has a result of another shape.
      await cluster.redeploy(wallet({ version: 2, appliesSince: 1, fee: 1, isVerbose: true }), RESTORED);
      expect((await deposit(cluster, 10)).result).toEqual({ total: 19 });
      await expect(cluster.redeploy(wallet())).rejects.toMatchObject(refusal(/version 2/));
      await cluster.stop();
    });

    it("the way out of a refusal works: the previous machine, and a clean stop", async () => {
      await using cluster = await startSmall({ machine: wallet() });
      await depositOnAll(cluster, 10);
      await expect(cluster.redeploy(wallet({ version: 2 }), RESTORED)).rejects.toMatchObject(refusal(/appliesSince/));
      await cluster.redeploy(wallet());
      await cluster.redeploy(wallet({ version: 2 }));
      expect(await totalOf(cluster)).toBe(10);
    });

    it("with snapshotEvery: 0 a clean stop takes no snapshot, and checkReplay: false accepts other code", async () => {
      await using cluster = await startSmall({ machine: wallet(), snapshotEvery: 0, checkReplay: false });
      await deposit(cluster, 10);
      await cluster.redeploy(wallet({ fee: 1 }));
      expect(await totalOf(cluster)).toBe(9);
      await depositOnAll(cluster, 10);
      const checked = cluster.redeploy(wallet({ fee: 2 }), { checkReplay: true });
      await expect(checked).rejects.toMatchObject(refusal(/checkReplay/));
    });

    it("checkReplay holds for one deploy, and only the error tells of a refusal", async () => {
      const lines: string[] = [];
      const log = (line: string) => void lines.push(line);
      const logger = { debug() {}, info() {}, warn: log, error: log };
      await using cluster = await startSmall({ machine: wallet(), logger });
      await depositOnAll(cluster, 10);
      await cluster.redeploy(wallet({ fee: 1 }), { ...KILL, checkReplay: false });
      expect(await totalOf(cluster)).toBe(9);
      await depositOnAll(cluster, 10);
      await expect(cluster.redeploy(wallet({ fee: 2 }), RESTORED)).rejects.toMatchObject(refusal(/checkReplay/));
      expect(lines.filter((line) => line.includes("checkReplay"))).toEqual([]);
    });

    it("compareResults: false does not relax them", async () => {
      await using cluster = await startSmall({ machine: wallet(), compareResults: false });
      await depositOnAll(cluster, 10);
      await expect(cluster.redeploy(wallet({ fee: 1 }), RESTORED)).rejects.toMatchObject(refusal(/options .* changed/));
    });

    it("a peer that has missed the stop's snapshot gets the others' state", async () => {
      await using cluster = await start({ machine: wallet() });
      await depositOnAll(cluster, 10);
      await cluster.peer("p3").stop();
      await cluster.redeploy(wallet({ fee: 1 }));
      await deposit(cluster, 10);
      expect(await cluster.peer("p3").query("total", PATIENT)).toBe(19);
    });

    it.for([{}, KILL, RESTORED])("migrates a durable state, with %o", async (how) => {
      await using cluster = await start({ machine: till() });
      await deposit(cluster, 5);
      await cluster.redeploy(till({ version: 2 }), how);
      expect(await statesOf(cluster)).toEqual(["up", "up", "up"]);
      await deposit(cluster, 5);
      expect(await totalOf(cluster)).toBe(505);
    });

    it("rejects if migrate throws, and the previous machine starts again", async () => {
      await using cluster = await startSmall({ machine: till() });
      await deposit(cluster, 5);
      await expect(cluster.redeploy(till({ version: 2, cannotMigrate: true }))).rejects.toThrow("no such column");
      await cluster.redeploy(till());
      expect(await totalOf(cluster)).toBe(5);
    });

    it("rejects a machine that cannot restore, cannot be loaded, or is of another kind", async () => {
      await using cluster = await startSmall({ machine: wallet() });
      await deposit(cluster, 10);
      await expect(cluster.redeploy(wallet({ cannotRestore: true }))).rejects.toThrow("unknown format");
      await expect(cluster.redeploy(new URL("fixtures/missing.js", import.meta.url))).rejects.toMatchObject(
        refusal(/cannot be loaded/),
      );
      await expect(cluster.redeploy(undefined)).rejects.toMatchObject({ code: "ERR_MACHINE_MODULE" });
      await cluster.redeploy(wallet());
      expect(await totalOf(cluster)).toBe(10);
    });
  });

  describe("after a kill", () => {
    it("the previous machine applies its commands, whatever the next one's version and rules", async () => {
      await using cluster = await start({ machine: wallet() });
      await deposit(cluster, 10);
      await cluster.redeploy(wallet({ fee: 1 }), KILL);
      expect((await deposit(cluster, 10)).result).toBe(19);
      await cluster.redeploy(wallet({ version: 2, appliesSince: 1, limit: 6 }), KILL);
      const { index, result } = await deposit(cluster, 1);
      expect(result).toBe(20);
      expect((await cluster.wait(index, 3))?.count).toBe(3);
    });

    it("a refusal that needs no replay changes nothing, and the next deploy still finds the previous machine", async () => {
      await using cluster = await startSmall({ machine: wallet({ version: 2 }) });
      await depositOnAll(cluster, 10);
      await expect(cluster.redeploy(wallet({ version: 1 }), KILL)).rejects.toMatchObject(refusal(/version 2/));
      await expect(cluster.redeploy(undefined)).rejects.toMatchObject({ code: "ERR_MACHINE_MODULE" });
      const next = wallet({ version: 3, limit: 6 });
      await expect(cluster.redeploy(next, RESTORED)).rejects.toMatchObject(refusal(/commands of version 2/));
      await cluster.redeploy(next);
      expect(await totalOf(cluster)).toBe(10);
    });

    it("the machine that wrote the log runs, and not a later one that has only replayed it", async () => {
      await using cluster = await startSmall({ machine: wallet() });
      await depositOnAll(cluster, 10);
      await cluster.redeploy(wallet({ version: 2, appliesSince: 1, isVerbose: true }), RESTORED);
      await cluster.redeploy(wallet({ version: 3, limit: 6 }), KILL);
      expect(await totalOf(cluster)).toBe(10);
    });

    it("a refusal says why the previous machine has failed, and a deploy works once the fault is over", async () => {
      await using cluster = await start({ machine: wallet() });
      await depositOnAll(cluster, 10);
      await cluster.faults.partition(["p1"], ["p2"], ["p3"]);
      await expect(cluster.redeploy(wallet({ fee: 1 }), KILL)).rejects.toMatchObject(
        refusal(/previous code cannot apply its last commands: .*faults block the links/),
      );
      await cluster.faults.heal();
      await cluster.redeploy(wallet({ fee: 1 }));
      expect(await totalOf(cluster)).toBe(10);
    });

    it("the previous machine's failure is no crash, and a machine with the old rules starts with a warning", async () => {
      const warnings: string[] = [];
      const log = (line: string) => void warnings.push(line);
      const logger = { debug() {}, info() {}, warn: log, error: log };
      await using cluster = await start({ machine: wallet({ cannotRestore: true }), logger });
      await depositOnAll(cluster, 10);
      await cluster.snapshot();
      await depositOnAll(cluster, 10);
      const events = cluster.events();
      await cluster.redeploy(wallet({ version: 2, appliesSince: 1 }), KILL);
      expect(await totalOf(cluster)).toBe(20);
      expect(warnings).toEqual([expect.stringMatching(/previous code cannot apply .*unknown format.*has started/)]);
      await cluster.stop();
      expect((await Array.fromAsync(events)).filter(({ type }) => type === "crash")).toEqual([]);
    });

    it("an isolated peer does not hold up the previous machine, and gets the others' state later", async () => {
      await using cluster = await start({ machine: wallet() });
      await depositOnAll(cluster, 10);
      await cluster.disconnect("p3");
      await cluster.redeploy(wallet({ fee: 1 }), KILL);
      await cluster.connect("p3");
      const { index: minIndex } = await deposit(cluster, 10);
      expect(await cluster.peer("p3").query("total", { ...PATIENT, consistency: "local", minIndex })).toBe(19);
    });
  });

  describe("a command that a higher version replays", () => {
    const NEXT = { version: 2, appliesSince: 1 };
    const failure = (message: RegExp) => ({ name: "LabError", message: expect.stringMatching(message) });

    it("must not throw if it has succeeded, also after a refused deploy", async () => {
      await using cluster = await startSmall({ machine: wallet() });
      await depositOnAll(cluster, 8);
      await expect(cluster.redeploy(wallet({ version: 2 }), RESTORED)).rejects.toMatchObject(refusal(/appliesSince/));
      await expect(cluster.redeploy(wallet({ ...NEXT, limit: 6 }), RESTORED)).rejects.toMatchObject(
        failure(/command 8 .*returned 8.*threw RangeError: 'more than 6'.*context\.version.*checkReplay: false/s),
      );
    });

    it("must throw if it has thrown, in a durable machine too", async () => {
      await using cluster = await startSmall({ machine: till({ limit: 6 }) });
      await expect(deposit(cluster, 8)).rejects.toThrow("more than 6");
      await expect(cluster.redeploy(till({ version: 2 }), RESTORED)).rejects.toMatchObject(
        failure(/command 8 .*threw RangeError: 'more than 6'.*returned undefined/s),
      );
    });

    it("may have another result or error, whichever releases lie between", async () => {
      await using cluster = await startSmall({ machine: wallet({ limit: 6 }) });
      await expect(deposit(cluster, 8)).rejects.toThrow("more than 6");
      await depositOnAll(cluster, 5);
      const verbose = wallet({ ...NEXT, limit: 7, isVerbose: true });
      for (const next of [wallet({ limit: 6 }), verbose, verbose]) await cluster.redeploy(next, RESTORED);
      expect((await deposit(cluster, 1)).result).toEqual({ total: 6 });
    });

    it("is not checked with checkReplay: false", async () => {
      await using cluster = await startSmall({ machine: wallet(), checkReplay: false });
      await depositOnAll(cluster, 8);
      await cluster.redeploy(wallet({ ...NEXT, limit: 6 }), KILL);
      expect((await deposit(cluster, 1)).result).toBe(1);
    });
  });

  describe("the clients of a deploy", () => {
    it("calls in flight end, nothing is resent, and their session goes on", async () => {
      await using cluster = await start({ machine: wallet() });
      const session = cluster.session({ client: "shop" });
      await session.propose(1, PATIENT);
      await cluster.faults.client("shop", { drop: 1 });
      const lost = errorOf(session.propose(10, PATIENT));
      await cluster.faults.client("shop", []);
      const waiting = [session.propose(100, PATIENT), session.query("total", PATIENT)].map(errorOf);
      const deploy = cluster.redeploy(wallet({ version: 2 }));
      const meanwhile = [cluster.propose(1_000, PATIENT), session.propose(1_000, PATIENT)].map(errorOf);
      await deploy;
      expect(await lost).toMatchObject({ code: "ERR_UNKNOWN_OUTCOME", cause: STOPPED });
      for (const call of [...waiting, ...meanwhile])
        expect(await call).toMatchObject({ ...STOPPED, outcome: "not-applied" });
      await cluster.faults.heal();
      expect((await session.propose(2, PATIENT)).result).toBe(3);
    });

    it("a caller that retries without a pause does not hold the deploy up", async () => {
      await using cluster = await start({ machine: wallet() });
      const deploy = cluster.redeploy(wallet({ version: 2 }));
      let total: unknown;
      while (total === undefined) total = await totalOf(cluster).catch(() => undefined);
      await deploy;
      expect(total).toBe(0);
    });

    it("watches and alarms end, and new ones work", async () => {
      await using cluster = await start({ machine: wallet() });
      const [read, unread] = [cluster.watch("total"), cluster.watch("total")];
      await Promise.all([read.next(), unread.next(), cluster.alarm("due", -1_000)]);
      const next = errorOf(read.next());
      await cluster.redeploy(wallet({ version: 2 }));
      expect(await next).toMatchObject(STOPPED);
      await expect(unread.next()).rejects.toMatchObject(STOPPED);
      await deposit(cluster, 100);
      const totals = cluster.watch("total");
      expect((await totals.next()).value).toBe(100);
      const changed = totals.next();
      await cluster.alarm("due", -60);
      await cluster.wait((await deposit(cluster, 0)).index, 3);
      expect((await changed).value).toBe(40);
      expect(await cluster.appliedBy(-1_000)).toEqual([]);
    });

    it("a watch of the map ends, although its reader is busy during the deploy", async () => {
      await using cluster = await start({});
      const client = new KvClient(cluster);
      const watch = client.watch();
      const [first] = await Promise.all([watch.next(), client.put("k", 1, PATIENT)]);
      await cluster.redeploy(undefined);
      await client.put("k", 2, PATIENT);
      await expect(watch.next()).rejects.toMatchObject(STOPPED);
      expect((await client.watch({ after: first.value?.position }).next()).value).toMatchObject({ value: 2 });
    });

    it("the map and its client survive a kill, and another machine's commands are not checked as the map's", async () => {
      await using cluster = await startSmall({});
      await cluster.redeploy(wallet());
      await expect(cluster.query("total", PATIENT)).resolves.toBe(0);
      await cluster.redeploy(undefined);
      const client = new KvClient(cluster);
      await client.put("k", 1, PATIENT);
      await cluster.redeploy(undefined, KILL);
      await client.put("l", 2, PATIENT);
      expect(await client.get("k", PATIENT)).toMatchObject({ value: 1 });
    });
  });

  describe("the faults of a deploy", () => {
    it.for([KILL, RESTORED])(
      "starts every peer, and an isolated one migrates when it is connected again: %o",
      async (how) => {
        await using cluster = await start({ machine: till() });
        await depositOnAll(cluster, 5);
        await cluster.peer("p1").pause();
        await cluster.peer("p2").crash();
        await cluster.disconnect("p3");
        await cluster.redeploy(till({ version: 2 }), how);
        expect([...cluster.connected]).toEqual(["p1", "p2"]);
        const { index } = await deposit(cluster, 5);
        expect((await cluster.wait(index, 2))?.count).toBe(2);
        await cluster.connect("p3");
        expect(await cluster.peer("p3").query("total", { ...PATIENT, consistency: "local", minIndex: index })).toBe(
          505,
        );
      },
    );

    it("a stop does not wait for a follower whose messages are all dropped", async () => {
      const warnings: string[] = [];
      const logger = { debug() {}, info() {}, warn: (line: string) => void warnings.push(line), error() {} };
      await using cluster = await start({ machine: wallet(), logger });
      const leader = await cluster.checkOneLeader();
      const follower = leader.id === "p1" ? "p2" : "p1";
      for (const { id } of cluster.peers) if (id !== follower) await cluster.faults.link(id, follower, { drop: 1 });
      await deposit(cluster, 10);
      await cluster.redeploy(wallet());
      expect(warnings.filter((line) => line.includes("snapshot"))).toEqual([]);
    });

    it("the longest log does not keep the others from an election, if its peer is cut off", async () => {
      await using cluster = await start({ machine: wallet() });
      await depositOnAll(cluster, 10);
      const leader = await cluster.checkOneLeader();
      await using _hold = await cluster.faults.hold({ from: leader.id });
      await cluster.begin(leader, 1);
      await cluster.redeploy(wallet(), KILL);
      expect((await deposit(cluster, 10)).result).toBe(20);
    });
  });

  it("refuses wrong arguments, a second deploy and a stopped cluster", async () => {
    await using cluster = await start({ machine: wallet() });
    const invalid = { code: "ERR_INVALID_OPTION" };
    await expect(cluster.redeploy(5 as never)).rejects.toMatchObject(invalid);
    await expect(cluster.redeploy(wallet(), { kil: true } as never)).rejects.toThrow("kill");
    expect(await statesOf(cluster)).toEqual(["up", "up", "up"]);
    const interrupted = errorOf(cluster.redeploy(wallet()));
    await expect(cluster.redeploy(wallet())).rejects.toMatchObject(invalid);
    await cluster.stop();
    expect(await interrupted).toMatchObject(STOPPED);
    await expect(cluster.redeploy(wallet())).rejects.toMatchObject(STOPPED);
  });
}
