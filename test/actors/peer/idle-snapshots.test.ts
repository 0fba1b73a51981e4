import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { DriverOptions } from "../../../src/actors/peer/driver.ts";
import type { Evidence } from "../../../src/cluster/deploy/evidence.ts";
import { mergeRecords } from "../../../src/cluster/deploy/replay/records.ts";
import type { EvidenceOptions } from "../../../src/cluster/deploy/replay/replay-check.ts";
import { currentEnvironment } from "../../../src/cluster/deploy/replay/replay-difference.ts";
import type { SupervisorOptions } from "../../../src/index.ts";
import { withCode } from "../../../src/machine/release/code-hash.ts";
import { MemoryDisk } from "../../../src/storage/memory.ts";
import { kill } from "../../machine/fixtures/releases.ts";
import { allUp, PATIENT, Recorder, startCluster, temporaryFolder } from "../fixtures/cluster.ts";
import { CLIENT, onePeer, propose, query } from "../fixtures/one-peer.ts";

const MIB = 1 << 20;

/** Each command is the size of its next snapshot, or "throws". */
class Sized {
  readonly appliesSince = 1;
  readonly version: number;
  #size = "1";
  constructor(version: number) {
    this.version = version;
  }
  apply(size: string): void {
    this.#size = size;
  }
  query(): void {}
  snapshot(): Uint8Array {
    if (this.#size === "throws") throw new Error("not now");
    return new Uint8Array(Number(this.#size));
  }
  restore(): void {}
}

interface Run extends Partial<DriverOptions> {
  readonly disk?: MemoryDisk;
  readonly version?: number;
  readonly code?: string;
  readonly voters?: readonly string[];
}

/** The only voter, on a virtual clock. */
function start({ disk, version = 1, code = "a-a", voters = ["a"], ...more }: Run = {}) {
  const space = { freeBytes: 2 ** 40 };
  const options = { previousVersion: 1, idleSnapshots: { freeBytes: () => space.freeBytes }, ...more };
  const peer = onePeer(withCode(new Sized(version), code), voters, disk, 10_000, undefined, undefined, options);
  const { driver, time, journal } = peer;
  /** Iterates only when the driver asks for it. */
  const pass = (ms: number) => {
    const end = time.now + ms;
    for (let count = 0; driver.isBusy || driver.wakeAt <= end; count++) {
      if (count > ms + 100) throw new Error(`the peer spins at ${time.now}`);
      if (!driver.isBusy) time.now = Math.max(time.now, driver.wakeAt);
      driver.iterate();
    }
    time.now = end;
  };
  let calls = 0;
  const command = (size: number | string = 1, thenMs = 0) => {
    driver.request(CLIENT, propose(++calls, String(size)));
    driver.iterate();
    pass(thenMs);
  };
  const count = (text = "took a snapshot") => journal.filter((line) => line.includes(text)).length;
  pass(500);
  return { ...peer, space, pass, command, count };
}

describe("an idle peer", () => {
  test("takes one snapshot, a second after the last command", () => {
    const { command, pass, count, driver } = start();
    pass(2_000);
    command(1, 900);
    command(1, 999);
    expect(count()).toBe(0);
    pass(1);
    expect(driver.raft.snapshot?.index).toBe(driver.lastApplied);
    pass(5_000);
    expect(count()).toBe(1);
  });

  test("has a budget of ten, which it regains by one a minute and never exceeds", () => {
    const { command, pass, count } = start();
    for (const spent of [0, 11]) {
      for (let at = 0; at < 30; at++) command(1, 2_000);
      expect(count()).toBe(spent + 10);
      pass(1_000);
      expect(count()).toBe(spent + 11);
      pass(900_000);
    }
  });

  test("takes none while the last one exceeds 1 MiB", () => {
    const { command, pass, count, requestSnapshot } = start();
    command(MIB / 2, 2_000);
    command(MIB + 1, 2_000);
    command(1, 2_000);
    expect(count()).toBe(2);
    requestSnapshot();
    command(1, 0);
    pass(10);
    command(1, 2_000);
    expect(count()).toBe(4);
  });

  test("takes none without room, and abandons one that outgrows its room", () => {
    const { command, pass, count, space, saves, requestSnapshot, driver } = start();
    const written = () => saves.flatMap(({ chunks }) => chunks).reduce((sum, { data }) => sum + data.byteLength, 0);
    space.freeBytes = 4 * MIB;
    command(1, 2_000);
    expect(written()).toBe(0);
    space.freeBytes = 10 * MIB;
    command(10 * MIB, 5_000);
    expect(count()).toBe(0);
    expect(written()).toBeLessThanOrEqual(MIB);
    requestSnapshot();
    driver.iterate();
    pass(10);
    expect(count()).toBe(1);
  });

  test("reports a snapshot that throws, and tries again only after a command", () => {
    const { command, count } = start();
    command("throws", 5_000);
    expect([count("not now"), count()]).toEqual([1, 0]);
    command(1, 1_000);
    expect(count()).toBe(1);
  });

  test.each([
    [{}, 1],
    [{ version: 2 }, 0],
    [{ code: "b-a" }, 0],
  ])("after a replay under %j takes %i, so that earlier code can return", (release, expected) => {
    const disk = new MemoryDisk();
    start({ disk }).command();
    const { pass, command, count } = start({ disk, ...release });
    pass(5_000);
    expect(count()).toBe(expected);
    command(1, 1_000);
    expect(count()).toBe(expected + 1);
  });

  test("takes none before its replay is confirmed, nor a requested one, and answers no query", () => {
    const disk = new MemoryDisk();
    let own: Evidence | undefined;
    const write: EvidenceOptions["write"] = (records) => {
      own = { ...mergeRecords(own ?? records, records, 0), environment: currentEnvironment() };
      return true;
    };
    const first = start({ disk, evidence: { others: [], write, close() {} } });
    first.command();
    first.command();
    first.driver.recordEvidence();
    const last = first.driver.lastApplied;
    const { driver, deliver, time, count, replies } = start({
      disk,
      evidence: { own, others: [], write, close() {} },
      minLogToCampaign: () => ({ lastTerm: 9, lastIndex: 9 }),
    });
    const heartbeats = (leaderCommit: number) => {
      for (const end = time.now + 2_000; time.now < end; time.now += 50) {
        const previous = { prevLogIndex: last, prevLogTerm: 1, isQuiet: false };
        deliver("b", { type: "AppendEntries", term: 1, round: 0, ...previous, batches: [], leaderCommit });
        driver.iterate();
      }
      return [driver.lastApplied, count()];
    };
    expect(heartbeats(last - 1)).toEqual([last - 1, 0]);
    driver.requestSnapshot();
    driver.request(CLIENT, query(1, [null], { consistency: "local" }));
    const isAnswered = () => replies.some(({ kind }) => kind === "answers");
    expect([heartbeats(last - 1), isAnswered(), driver.isBusy]).toEqual([[last - 1, 0], false, false]);
    expect([heartbeats(last), isAnswered()]).toEqual([[last, 1], true]);
  });
});

const sourceOf = (fee: number) => `export default class {
  total = 0;
  apply(cents) { this.total += cents - ${fee}; }
  query() { return this.total; }
  snapshot() { return Buffer.from(String(this.total)); }
  restore(chunks) { this.total = Number(Buffer.concat([...chunks])); }
}`;

test("an idle cluster that is killed starts with other code", async () => {
  const options = { directory: temporaryFolder(), machine: join(temporaryFolder(), "wallet.mjs") };
  writeFileSync(options.machine, sourceOf(0));
  const first = await startCluster({ ...options, restart: false });
  await allUp(first);
  const recorder = new Recorder(first);
  const { index } = await first.session().propose(100, PATIENT);
  await recorder.wait("snapshot", (event) => event.index >= index, 3);
  await kill(first);
  writeFileSync(options.machine, sourceOf(10));
  const second = await startCluster(options);
  await allUp(second);
  expect(await second.query(null, PATIENT)).toBe(100);
});

test("there is none in a temporary directory, with snapshotEvery: 0, or for a subclass of the map", async () => {
  const machine = join(temporaryFolder(), "wallet.mjs");
  const map = new URL("../../operator/fixtures/own-map.ts", import.meta.url);
  writeFileSync(machine, sourceOf(0));
  const run = async (options: SupervisorOptions) => {
    const cluster = await startCluster({ machine, peers: 1, ...options });
    const recorder = new Recorder(cluster);
    await cluster.propose({ op: "put", key: "k", value: "v" }, PATIENT);
    return recorder;
  };
  const exempt = await Promise.all([
    run({ checkReplay: false }),
    run({ directory: temporaryFolder(), snapshotEvery: 0 }),
    run({ directory: temporaryFolder(), machine: map }),
  ]);
  // This one has been idle for less time than the others.
  await (await run({ directory: temporaryFolder(), checkReplay: false })).wait("snapshot");
  expect(exempt.flatMap((recorder) => recorder.all("snapshot"))).toEqual([]);
});
