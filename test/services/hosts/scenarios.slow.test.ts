import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { KeyValueMap } from "../../../src/cluster/kv/map/key-value.ts";
import { OBJECT_VERSIONS } from "../../../src/machine/offers.ts";
import { Layout } from "../../../src/services/hosts/layout.ts";
import { SnapshotWriter } from "../../../src/services/hosts/snapshots/snapshot-writer.ts";
import { ModelEtcd, NONE } from "./model-etcd.ts";
import { type Outcome, PREFIX, SimHost, type SimHostOptions } from "./sim-host.ts";
import { VirtualTime } from "./virtual-time.ts";

describe("a host", () => {
  let time: VirtualTime;
  let etcd: ModelEtcd;
  let started: number;

  beforeEach(() => {
    time = new VirtualTime();
    etcd = new ModelEtcd(time, seededRandom(7));
    started = 0;
  });

  /** Starts a host, and waits until it is up or has failed. */
  async function start(options?: SimHostOptions): Promise<SimHost> {
    const host = new SimHost(`h${++started}`, etcd, time, options);
    await time.until(() => host.isUp || host.failure !== undefined, 120_000, "a start");
    return host;
  }

  const settled = <Value>(promise: Promise<Value>, limitMs?: number) => time.settled(promise, limitMs);
  const append = (host: SimHost, value: string): Promise<Outcome> =>
    settled(host.propose({ op: "append", key: "text", value }));
  const text = (host: SimHost): Promise<Outcome> => settled(host.query({ op: "get", key: "text" }));
  const refused = { refused: expect.any(String) };

  it.each([1, 2, 3, 4, 5, 6])("loses one timeout to a silent member, and notices its watch (seed %i)", async (seed) => {
    etcd = new ModelEtcd(time, seededRandom(seed));
    const host = await start();
    await append(host, "a");
    etcd.silent = etcd.watched;
    const began = time.now;
    await Promise.all([settled(host.propose({ op: "put", key: "large", value: "b".repeat(300_000) })), text(host)]);
    expect(time.now - began).toBeLessThan(2_000);
    // Snapshots become due, and their guards arrive only through a watch.
    for (let count = 0; count < 100; count++) {
      await append(host, "c".repeat(100));
      expect(etcd.silent).not.toContain(etcd.lastWrittenAt);
      await time.pass(200);
    }
    expect(time.now - began).toBeLessThan(100 * 200 + 8_000);
    expect(etcd.watched).not.toContain(etcd.silent[0]);
    expect(host.failure).toBeUndefined();
  });

  it("replaces a watch that is never created", async () => {
    const [one, other] = [await start(), await start()] as const;
    etcd.silent = [0, 1, 2];
    etcd.breakWatches();
    await time.pass(3_000);
    etcd.silent = etcd.watched.slice(0, 1);
    await time.pass(10_000);
    expect(etcd.watched).not.toContain(etcd.silent[0]);
    await append(one, "a");
    expect(await text(other)).toEqual({ result: "a" });
  });

  it.each([0, 5, 10, 20, 40])("stops although etcd falls silent %i ms later", async (ms) => {
    const host = await start();
    await append(host, "a");
    time.after(ms, () => {
      etcd.silent = [0, 1, 2];
    });
    await settled(host.stop(), 40_000);
    etcd.silent = [];
    expect(await text(await start())).toEqual({ result: "a" });
  });

  it("waits for a role that is missing for a minute", async () => {
    const host = await start();
    await append(host, "a");
    etcd.forbidden = ["Range", "Txn", "Put"];
    const answer = host.query({ op: "get", key: "text" });
    await time.pass(60_000);
    etcd.forbidden = [];
    expect(await settled(answer)).toEqual({ result: "a" });
    await append(host, "b");
    expect(host.failure).toBeUndefined();
  });

  it("refuses a prefix that holds something else, and leaves it as it is", async () => {
    etcd.change("Put", { key: `${PREFIX}other`, value: Buffer.from("x") });
    const { failure } = await start();
    expect(failure).toMatchObject({
      code: "ERR_INVALID_OPTION",
      message: `etcd.prefix: expected a prefix without other keys, but found the key ${PREFIX}other`,
    });
    expect(etcd.read({ key: "\0", range_end: "\0" }).count).toBe(1);
  });

  it("with newer code takes over from the others, which stop", async () => {
    const old = [await start(), await start()] as const;
    await append(old[0], "a");
    await append(old[1], "b");
    const newer = await start({ code: { version: 10, hash: "" } });
    expect(newer.failure).toBeUndefined();
    await time.pass(1_000);
    for (const { failure } of old) expect(failure).toMatchObject({ code: "ERR_MACHINE_MODULE" });
    await append(newer, "c");
    expect(await text(newer)).toEqual({ result: "abc" });
    expect((await start()).failure).toMatchObject({
      code: "ERR_MACHINE_MODULE",
      message: expect.stringMatching(/newer version/),
    });
  });

  it("with the former code comes back after newer code could not load the state", async () => {
    const old = await start();
    await append(old, "a");
    const machine = Object.assign(new KeyValueMap(), {
      restore() {
        throw new Error("a bad deploy");
      },
    });
    expect((await start({ machine, code: { version: 10, hash: "" } })).failure).toBeDefined();
    await time.pass(15_000);
    expect(await text(await start())).toEqual({ result: "a" });
  });

  it("with a plain state machine learns that the prefix holds an object", async () => {
    await start({ code: { version: OBJECT_VERSIONS + 2, hash: "" } });
    expect((await start()).failure).toMatchObject({ code: "ERR_INVALID_OPTION" });
  });

  it("that stops while newer code waits for its last state writes that first", async () => {
    const old = await start();
    await append(old, "a");
    const newer = new SimHost("newer", etcd, time, { code: { version: 10, hash: "" } });
    const guard = () => Buffer.from(etcd.read({ key: `${PREFIX}log/guard` }).kvs[0]?.value ?? []).toString();
    const isClosing = () => guard().includes('"isClosing":true');
    await time.until(() => etcd.read({ key: `${PREFIX}log/manifest` }).count > 0, 10_000, "the first snapshot");
    await append(old, "b");
    await time.until(isClosing, 10_000, "the closed log");
    await settled(old.stop(), 20_000);
    await time.until(() => newer.isUp || newer.failure !== undefined, 30_000, "the newer host");
    expect(await text(newer)).toEqual({ result: "ab" });
  });

  it("with another class of the same version takes over, and the former class does not come back", async () => {
    const first = await start({ code: { version: 10, hash: "first" } });
    await append(first, "a");
    const second = await start({ code: { version: 10, hash: "second" } });
    expect(await text(second)).toEqual({ result: "a" });
    const third = await start({ code: { version: 10, hash: "first" } });
    expect(third.failure).toMatchObject({ code: "ERR_MACHINE_MODULE" });
  });

  it("with newer code does not apply commands of the previous code after a crash", async () => {
    const first = await start();
    await append(first, "a");
    first.kill();
    await time.pass(20_000);
    const newer = { code: { version: 10, hash: "" } };
    expect((await start(newer)).failure).toMatchObject({
      code: "ERR_MACHINE_MODULE",
      message: expect.stringContaining("Start the app once more with the previous version"),
    });
    const again = await start();
    expect(await text(again)).toEqual({ result: "a" });
    await settled(again.stop());
    expect(await text(await start(newer))).toEqual({ result: "a" });
  });

  it("detects that etcd was restored from a backup, and a new start continues with that", async () => {
    const host = await start();
    await append(host, "a");
    const backup = etcd.changes;
    await append(host, "b");
    etcd.restore(backup);
    await time.until(() => host.failure !== undefined, 60_000, "the failure");
    expect(host.failure).toMatchObject({ code: "ERR_STORAGE_LOST" });
    const next = await start();
    await append(next, "c");
    expect(await text(next)).toEqual({ result: "ac" });
  });

  it("detects a restored backup also when others have written as much since", async () => {
    const [host, other] = [await start(), await start()];
    await append(host, "a");
    const backup = etcd.changes;
    await append(host, "b");
    await time.pass(1_000);
    host.cutOff(true);
    etcd.restore(backup);
    await time.until(() => other.failure !== undefined, 60_000, "the failure");
    const next = await start();
    for (const mark of "cdefgh") await append(next, mark);
    host.cutOff(false);
    await time.until(() => host.failure !== undefined, 60_000, "the failure");
    expect(host.failure).toMatchObject({ code: "ERR_STORAGE_LOST" });
    expect(await text(next)).toEqual({ result: "acdefgh" });
  });

  it("that has installed a snapshot does not replay the log of a restored backup on top of it", async () => {
    const first = await start({ machine: new Sum(1) });
    await settled(first.propose(100));
    const backup = etcd.changes;
    await settled(first.stop());
    const machine = new Sum(1);
    const next = new SimHost("next", etcd, time, { machine });
    await time.until(() => machine.query() === 99, 60_000, "the snapshot");
    etcd.restore(backup);
    await time.until(() => next.isUp || next.failure !== undefined, 60_000, "a start");
    expect([next.failure, machine.query()]).toMatchObject([{ code: "ERR_STORAGE_LOST" }, 99]);
  });

  it("that was disconnected for longer than etcd's history must reload", async () => {
    const [host, away] = [await start({ minLogBytes: 100 }), await start()];
    away.cutOff(true);
    etcd.breakWatches();
    for (let count = 0; count < 30; count++) {
      await append(host, "x".repeat(50));
      await time.pass(500);
    }
    away.cutOff(false);
    await time.until(() => away.failure !== undefined, 60_000, "the failure");
    expect(away.failure).toMatchObject({ code: expect.stringMatching(/ERR_COMPACTED|ERR_STORAGE_LOST/) });
    expect(await text(await start())).toEqual({ result: "x".repeat(1_500) });
  });

  it("begins again when the history that it reads is compacted meanwhile", async () => {
    const first = await start({ minLogBytes: 1_000 });
    for (const mark of "abcdefgh") await append(first, mark);
    await time.pass(5_000);
    const next = new SimHost("next", etcd, time);
    // Of the requests with which a host loads the state and the log, each is at some time the one that comes too late.
    for (let round = 0; round < 40 && !next.isUp; round++) {
      await time.pass(2);
      etcd.change("Put", { key: "elsewhere" });
      etcd.change("Compact", { revision: etcd.revision });
    }
    await time.until(() => next.isUp || next.failure !== undefined, 60_000, "a start");
    expect(next.failure).toBeUndefined();
    expect(await text(next)).toEqual({ result: "abcdefgh" });
  });

  it("refuses commands while etcd is nearly full, and goes on by itself", async () => {
    const host = await start({ quotaBytes: 1_000_000 });
    await append(host, "a");
    await time.pass(3_000);
    etcd.bytes = 900_000;
    await append(host, "b");
    await time.pass(1_000);
    expect(await append(host, "c")).toEqual({ refused: "ERR_STORAGE_FULL" });
    expect(await text(host)).toEqual({ result: "ab" });
    etcd.bytes = 100_000;
    await time.pass(3_000);
    expect(await append(host, "d")).toEqual({ result: 3 });
  });

  it("waits for etcd, and loses no command meanwhile", async () => {
    const host = await start();
    await append(host, "a");
    host.cutOff(true);
    etcd.breakWatches();
    const waiting = host.propose({ op: "append", key: "text", value: "b" });
    await time.pass(300_000);
    host.cutOff(false);
    expect(await settled(waiting)).toEqual({ result: 2 });
    expect(await text(host)).toEqual({ result: "ab" });
  });

  it("refuses a command that etcd does not take", async () => {
    const host = await start();
    expect(await settled(host.propose({ op: "put", key: "k", value: "x".repeat(1 << 21) }))).toEqual(refused);
    expect(await append(host, "a")).toEqual({ result: 1 });
  });

  it("applies each command once, whatever its name is", async () => {
    const named = new SimHost("łódź/1 🚢", etcd, time, { minLogBytes: 100 });
    const other = await start();
    for (const mark of "abcd") {
      void other.propose({ op: "put", key: "k", value: 1 });
      await append(named, mark);
    }
    await time.pass(10_000);
    expect(await text(other)).toEqual({ result: "abcd" });
  });

  it("tells its app where a command was appended, and traces the commands of all hosts", async () => {
    const [host, other] = [await start({ trace: true }), await start()];
    await append(other, "a");
    await settled(host.propose({ op: "get", key: "text" }, true));
    expect(host.notices).toMatchObject([
      { kind: "applied", entries: [{ index: 1 }] },
      { kind: "applied", entries: [{ index: 2 }] },
      { kind: "appended", firstId: 1, count: 1, index: 2 },
    ]);
    expect(other.notices).toEqual([]);
  });

  describe("whose log is closed for newer code", () => {
    const layout = new Layout(PREFIX);

    /** Changes the guard as a host with newer code does, and lets the others see it. */
    function setClosing(isClosing: boolean): Promise<void> {
      const guard = JSON.parse(String(Buffer.from(etcd.read({ key: layout.guard }).kvs[0]?.value ?? [])));
      etcd.change("Put", { key: layout.guard, value: Buffer.from(JSON.stringify({ ...guard, isClosing })) });
      return time.pass(1_000);
    }

    /** Keeps the hosts from writing their last snapshot. */
    const holdLock = () => etcd.change("Put", { key: layout.lock, value: Buffer.from("another host") });

    it("refuses commands, and goes on if the deploy is abandoned", async () => {
      const [host] = [await start(), await start()];
      await append(host, "a");
      holdLock();
      await setClosing(true);
      expect(await append(host, "b")).toEqual({ refused: "ERR_MACHINE_MODULE" });
      await setClosing(false);
      await append(host, "c");
      expect(await text(host)).toEqual({ result: "ac" });
      // It does not wait for the snapshot that nobody needs any more.
      await settled(host.stop());
    });

    it("begins no generation for a snapshot that becomes due", async () => {
      const write = vi.spyOn(SnapshotWriter.prototype, "write");
      onTestFinished(() => write.mockRestore());
      const [, other] = [await start({ minLogBytes: 1 }), await start()];
      await append(other, "a");
      holdLock();
      await setClosing(true);
      await time.pass(6_000);
      expect(write).not.toHaveBeenCalled();
    });

    it("reports it, and keeps the log, if its last snapshot cannot be taken", async () => {
      const machine = new Sum(1);
      machine.snapshot = () => expect.unreachable("no snapshot");
      const host = await start({ machine });
      await settled(host.propose(100));
      await setClosing(true);
      expect([host.failure, host.snapshotFailures]).toMatchObject([undefined, [{ code: "ERR_MACHINE_THREW" }]]);
      expect(await settled((await start({ machine: new Sum(1) })).query(null))).toEqual({ result: 99 });
    });
  });

  describe("that is idle", () => {
    it("outlasts compactions and broken watches without loading the state or spinning", async () => {
      etcd.compactEvery(2_000);
      const [one, other] = [await start(), await start()];
      await append(one, "a");
      for (let round = 0; round < 3; round++) {
        await start();
        await time.pass(20_000);
        etcd.breakWatches();
      }
      other.cutOff(true);
      await append(one, "b");
      await start();
      await time.pass(20_000);
      other.cutOff(false);
      await time.pass(5_000);
      expect([one.failure, other.failure]).toEqual([undefined, undefined]);
      expect(await settled(other.query({ op: "get", key: "text" }, "local"))).toEqual({ result: "ab" });
      expect(etcd.counts.watches).toBeLessThan(60);
    });

    it("waits longer and longer while its watch is refused", async () => {
      await start();
      etcd.troubles = { ...NONE, refuseWatch: 1 };
      etcd.breakWatches();
      await time.pass(60_000);
      expect(etcd.counts.watches).toBeLessThan(40);
    });

    it("detects a restored backup whose history was compacted", async () => {
      const host = await start();
      await append(host, "a");
      const backup = etcd.changes;
      await append(host, "b");
      host.cutOff(true);
      etcd.restore(backup);
      const next = await start();
      for (const mark of "cdefgh") await append(next, mark);
      etcd.change("Compact", { revision: etcd.revision });
      host.cutOff(false);
      await time.until(() => host.failure !== undefined, 60_000, "the failure");
      expect(host.failure).toMatchObject({ code: expect.stringMatching(/ERR_COMPACTED|ERR_STORAGE_LOST/) });
    });

    it.each([0, 3_600_000, -3_600_000])(
      "keeps the true time when a host joins whose clock is %i ms ahead",
      async (aheadMs) => {
        const one = await start({ machine: new Clocks() });
        await settled(one.propose("now"));
        await time.pass(600_000);
        const other = await start({ machine: new Clocks(), aheadMs });
        for (const host of [other, one]) {
          const { result } = (await settled(host.propose("now"))) as { result: number };
          expect(Math.abs(result - time.clock().wall())).toBeLessThan(1_000);
        }
      },
    );

    it("has the true time after all hosts were killed, and start together", async () => {
      const first = await start({ machine: new Clocks() });
      await settled(first.propose("now"));
      await time.pass(600_000);
      first.kill();
      const next = ["x", "y"].map((name) => new SimHost(name, etcd, time, { machine: new Clocks() }));
      for (const host of next) {
        const { result } = (await settled(host.propose("now"))) as { result: number };
        expect(Math.abs(result - time.clock().wall())).toBeLessThan(1_000);
      }
    });
  });

  describe("that stops", () => {
    const batches = () => etcd.read({ ...new Layout(PREFIX).batches(), count_only: true }).count;

    it("together with all others leaves a snapshot with all commands", async () => {
      const hosts = [await start(), await start(), await start()];
      for (const host of hosts) await append(host, "a");
      await settled(Promise.all(hosts.map((host) => host.stop())));
      expect(batches()).toBe(0);
      expect(await text(await start({ code: { version: 10, hash: "" } }))).toEqual({ result: "aaa" });
    });

    it("just after another was killed leaves one too", async () => {
      const [killed, last] = [await start(), await start()];
      await append(killed, "a");
      killed.kill();
      await settled(last.stop());
      expect(batches()).toBe(0);
    });

    it("before it has read the only command leaves one too", async () => {
      const [killed, last] = [await start(), await start()];
      etcd.troubles = { ...NONE, refuseWatch: 1 };
      etcd.breakWatches();
      await append(killed, "a");
      killed.kill();
      const stopped = last.stop();
      await time.pass(3_000);
      etcd.troubles = NONE;
      await settled(stopped);
      expect(batches()).toBe(0);
    });

    it.each([0, 5, 10, 20, 40, 80])("%i ms into a snapshot, with commands after it, leaves one too", async (ms) => {
      const host = await start({ minLogBytes: 100 });
      await append(host, "a");
      const more = async (): Promise<unknown> => host.propose({ op: "append", key: "text", value: "b" }).then(more);
      void more();
      await time.pass(ms);
      await settled(host.stop());
      expect(batches()).toBe(0);
    });

    it("while another goes on writes no state", async () => {
      const [one] = [await start(), await start()];
      await append(one, "a");
      await settled(one.stop());
      expect(batches()).toBe(1);
    });
  });

  describe("whose results differ", () => {
    const disagreement = {
      code: "ERR_MACHINE_MODULE",
      message: expect.stringContaining("differ from those of the host h1"),
    };

    it("on the log so far does not come up", async () => {
      const old = await start({ machine: new Sum(1) });
      await settled(old.propose(100));
      const next = await start({ machine: new Sum(2) });
      expect([next.isUp, next.failure, old.failure]).toMatchObject([false, disagreement, undefined]);
    });

    it("from those of a host that joined at the same revision stops if it has the later name", async () => {
      // With equal delays, the hosts start in lockstep.
      etcd = new ModelEtcd(time, () => 0.5);
      const [two, one] = [2, 1].map((fee) => new SimHost(`h${fee}`, etcd, time, { machine: new Sum(fee) })) as [
        SimHost,
        SimHost,
      ];
      await settled(two.propose(100));
      const reports = etcd
        .read(new Layout(PREFIX).hosts)
        .kvs.map(({ value }) => JSON.parse(String(Buffer.from(value))));
      expect(reports[0].joined).toBe(reports[1].joined);
      await time.pass(4_000);
      expect([two.failure, one.failure]).toMatchObject([disagreement, undefined]);
    });

    it.each([2_000, 1])(
      "later stops within seconds, and writes no state, with a log of %i bytes",
      async (minLogBytes) => {
        const old = await start({ machine: new Sum(1) });
        const next = await start({ machine: new Sum(2), minLogBytes });
        await settled(next.propose(100));
        await time.pass(4_000);
        expect([next.failure, old.failure]).toMatchObject([disagreement, undefined]);
        expect(await settled((await start({ machine: new Sum(1) })).query(null))).toEqual({ result: 99 });
      },
    );
  });

  describe("in an etcd with a quota", () => {
    const value = "x".repeat(10_000);

    it("runs for ten snapshots with space for two and a half, and the reserve", async () => {
      const quotaBytes = (2.5 * 200 * 10_030) / (7 / 8);
      etcd.quotaBytes = quotaBytes;
      const [host] = [
        await start({ quotaBytes, minLogBytes: 8 << 20 }),
        await start({ quotaBytes, minLogBytes: 8 << 20 }),
      ];
      for (let count = 0; count < 600; count++) {
        expect(await settled(host.propose({ op: "put", key: String(count % 200), value }))).toHaveProperty("result");
      }
      expect(etcd.counts.alarms).toBe(0);
    });

    it("reports correctly whether the command that crosses it was applied, and recovers by itself", async () => {
      etcd.quotaBytes = 1_000_000;
      const host = await start({ quotaBytes: etcd.quotaBytes });
      let wanted = "";
      for (const mark of "abcdefgh") {
        etcd.bytes = etcd.quotaBytes;
        if ("result" in (await append(host, mark))) wanted += mark;
        etcd.bytes = 0;
        await time.pass(30_000);
        expect(await append(host, "-")).toHaveProperty("result");
        wanted += "-";
      }
      expect(wanted).toMatch(/[a-h]/);
      expect(await text(host)).toEqual({ result: wanted });
    });

    it("recovers within seconds although a compaction is not answered", async () => {
      etcd.quotaBytes = 1_000_000;
      const host = await start({ quotaBytes: etcd.quotaBytes });
      etcd.losesNext = "Compact";
      etcd.bytes = etcd.quotaBytes;
      void host.propose({ op: "put", key: "k", value: 1 });
      await time.until(() => etcd.losesNext === undefined, 60_000, "a compaction");
      expect(etcd.counts.alarms).toBe(1);
      etcd.bytes = 0;
      await time.pass(30_000);
      expect(await append(host, "a")).toEqual({ result: 1 });
    });

    // The model applies the transaction that crosses its quota if it draws a low number.
    it.each([
      ["comes up if etcd has stored", 0.1, { isUp: true, failure: undefined }],
      [
        "fails if etcd has dropped",
        0.9,
        { isUp: false, failure: { message: expect.stringContaining("space exceeded") } },
      ],
    ])("that is the first %s the guard that it has refused", async (_name, drawn, outcome) => {
      etcd = new ModelEtcd(time, () => drawn);
      etcd.bytes = etcd.quotaBytes = 1_000_000;
      const { isUp, failure } = await start({ quotaBytes: etcd.quotaBytes, compacts: false });
      expect(etcd.counts.alarms).toBe(1);
      expect({ isUp, failure }).toMatchObject(outcome);
    });

    it("changes its advice when etcd raises the alarm while commands are refused", async () => {
      const host = await start({ quotaBytes: 1e6, compacts: false });
      etcd.quotaBytes = 1e6;
      etcd.bytes = 990_000;
      await time.pass(3_000);
      await append(host, "a");
      await time.pass(5_000);
      await append(host, "b");
      expect(host.refusal).toContain("Compact etcd's history");
      etcd.bytes = 1e6;
      await time.pass(5_000);
      await append(host, "c");
      expect(host.refusal).toContain("defrag and alarm disarm");
    });

    it("starts while it is full, answers queries, and says what to do", async () => {
      await append(await start({ compacts: false }), "a");
      etcd.bytes = etcd.quotaBytes = 1_000_000;
      const host = await start({ quotaBytes: etcd.quotaBytes, compacts: false });
      await time.pass(5_000);
      expect(await text(host)).toEqual({ result: "a" });
      expect(await append(host, "b")).toEqual({ refused: "ERR_STORAGE_FULL" });
      expect(host.refusal).toContain("alarm disarm");
    });

    it("reports once that it may not compact, or ask for the size", async () => {
      etcd.forbidden = ["Compact", "Status"];
      const host = await start({ minLogBytes: 100 });
      for (const mark of "abcd") await append(host, mark).then(() => time.pass(3_000));
      expect(host.warnings).toEqual([expect.stringContaining("3.6.11"), expect.stringContaining("3.5.28")]);
    });
  });

  it.each([4_000, 50])(
    "joins over a link of %i kB a second, though the history is compacted meanwhile",
    async (bytesPerMs) => {
      const first = await start({ minLogBytes: 2 ** 30 });
      for (let count = 0; count < 30; count++) await append(first, "a");
      for (let key = 0; key < 50; key++)
        await settled(first.propose({ op: "put", key: String(key), value: "x".repeat(500_000) }));
      etcd.compactEvery(2_000);
      etcd.bytesPerMs = bytesPerMs;
      const next = new SimHost("next", etcd, time);
      await time.until(() => next.isUp, 10_000 + (2 * 25_000_000) / bytesPerMs, "the start");
      expect(await text(next)).toEqual({ result: "a".repeat(30) });
    },
  );
});

/** Returns the time of each command. */
class Clocks {
  apply(_command: unknown, { time }: { time: number }): number {
    return time;
  }
  query(): void {}
  snapshot = () => new Uint8Array();
  restore(): void {}
}

class Sum {
  #sum = 0;
  readonly #fee: number;

  constructor(fee: number) {
    this.#fee = fee;
  }

  apply(amount: number): number {
    this.#sum += amount - this.#fee;
    return this.#sum;
  }

  query = () => this.#sum;
  snapshot = () => Buffer.from(String(this.#sum));

  restore(chunks: Iterable<Uint8Array>): void {
    this.#sum = Number(Buffer.concat([...chunks]));
  }
}
