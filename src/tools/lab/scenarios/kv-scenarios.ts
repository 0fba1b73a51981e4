import { genericTest, type KvTest, MAX_LOG_BYTES } from "./kv-generic.ts";
import type { KvCaller, KvLab } from "./kv-lab.ts";
import { ELECTION_MS, expect } from "./lab.ts";
import type { LabColumns, ScenarioSpec } from "./scenario.ts";

/** How many entries are applied between two snapshots. Logs then hold a few thousand bytes. */
const SNAPSHOT_EVERY = 20;

/** The maximum time per command. The lab demands three commands within 100 ms. */
export const MAX_MS_PER_COMMAND = 100 / 3;
/** The maximum size of a snapshot of a few keys. */
export const MAX_SNAPSHOT_BYTES = 500;

const PLAIN: KvTest = {
  clients: 1,
  unreliable: false,
  crash: false,
  partitions: false,
  snapshots: false,
  randomKeys: false,
};

/** Figures of MIT's solution. */
type Figures = readonly [seconds: number, rpcs: number, commands: number];

function mit([seconds, rpcs, commands]: Figures): Partial<LabColumns> {
  return { seconds, rpcs, commands };
}

/** How a test differs from `PLAIN`. It has 5 peers by default. */
type Variation = Partial<KvTest> & { readonly peers?: number };

function generic(
  name: ScenarioSpec["name"],
  title: string,
  { peers = 5, ...varied }: Variation,
  figures: Figures,
): ScenarioSpec<KvLab> {
  const test = { ...PLAIN, ...varied };
  return {
    name,
    title,
    peers,
    unreliable: test.unreliable,
    mit: mit(figures),
    ...(test.snapshots ? { snapshotEvery: SNAPSHOT_EVERY } : {}),
    run: (lab) => genericTest(lab, test),
  };
}

const bad = { unreliable: true };
const crash = { crash: true };
const partitions = { partitions: true };
const snapshots = { snapshots: true };
const random = { randomKeys: true, clients: 15 };

/** Parts 4A and 4B: the key-value service, with the figures of MIT's handout of 2022. */
export const keyValue: readonly ScenarioSpec<KvLab>[] = [
  generic("Basic4A", "one client", {}, [15.5, 4_576, 903]),
  speed("Speed4A", [15.7, 3_022, 0]),
  generic("Concurrent4A", "many clients", { clients: 5 }, [15.9, 5_884, 1_160]),
  generic("Unreliable4A", "unreliable net, many clients", { ...bad, clients: 5 }, [19.2, 3_083, 441]),
  {
    name: "UnreliableOneKey4A",
    title: "concurrent appends to same key, unreliable",
    unreliable: true,
    mit: mit([2.5, 218, 52]),
    run: appendToOneKey,
  },
  {
    name: "OnePartition4A",
    title: "progress in majority, none in minority",
    peers: 5,
    mit: mit([3.9, 275, 8]),
    run: onePartition,
  },
  generic("ManyPartitionsOneClient4A", "partitions, one client", partitions, [23.8, 4_501, 765]),
  generic("ManyPartitionsManyClients4A", "partitions, many clients", { ...partitions, clients: 5 }, [23.5, 5_692, 974]),
  generic("PersistOneClient4A", "restarts, one client", crash, [22.2, 4_721, 908]),
  generic("PersistConcurrent4A", "restarts, many clients", { ...crash, clients: 5 }, [22.5, 5_490, 1_033]),
  generic(
    "PersistConcurrentUnreliable4A",
    "unreliable net, restarts, many clients",
    { ...crash, ...bad, clients: 5 },
    [26.5, 3_532, 474],
  ),
  generic(
    "PersistPartition4A",
    "restarts, partitions, many clients",
    { ...crash, ...partitions, clients: 5 },
    [29.7, 6_122, 1_060],
  ),
  generic(
    "PersistPartitionUnreliable4A",
    "unreliable net, restarts, partitions, many clients",
    { ...crash, ...partitions, ...bad, clients: 5 },
    [32.9, 2_967, 317],
  ),
  generic(
    "PersistPartitionUnreliableLinearizable4A",
    "unreliable net, restarts, partitions, random keys, many clients",
    { ...crash, ...partitions, ...bad, ...random, peers: 7 },
    [35.0, 8_249, 746],
  ),
  {
    name: "SnapshotRPC4B",
    title: "InstallSnapshot RPC",
    snapshotEvery: SNAPSHOT_EVERY,
    mit: mit([4.0, 289, 63]),
    run: snapshotRpc,
  },
  {
    name: "SnapshotSize4B",
    title: "snapshot size is reasonable",
    snapshotEvery: SNAPSHOT_EVERY,
    mit: mit([2.6, 2_418, 800]),
    run: snapshotSize,
  },
  { ...speed("Speed4B", [3.2, 3_025, 0]), snapshotEvery: SNAPSHOT_EVERY },
  generic("SnapshotRecover4B", "restarts, snapshots, one client", { ...crash, ...snapshots }, [21.9, 29_266, 5_820]),
  generic(
    "SnapshotRecoverManyClients4B",
    "restarts, snapshots, many clients",
    { ...crash, ...snapshots, clients: 20 },
    [21.5, 33_115, 6_420],
  ),
  generic(
    "SnapshotUnreliable4B",
    "unreliable net, snapshots, many clients",
    { ...bad, ...snapshots, clients: 5 },
    [17.4, 3_233, 482],
  ),
  generic(
    "SnapshotUnreliableRecover4B",
    "unreliable net, restarts, snapshots, many clients",
    { ...bad, ...crash, ...snapshots, clients: 5 },
    [22.7, 3_337, 471],
  ),
  generic(
    "SnapshotUnreliableRecoverConcurrentPartition4B",
    "unreliable net, restarts, partitions, snapshots, many clients",
    { ...bad, ...crash, ...partitions, ...snapshots, clients: 5 },
    [30.4, 2_725, 274],
  ),
  generic(
    "SnapshotUnreliableRecoverConcurrentPartitionLinearizable4B",
    "unreliable net, restarts, partitions, snapshots, random keys, many clients",
    { ...bad, ...crash, ...partitions, ...snapshots, ...random, peers: 7 },
    [37.7, 8_378, 681],
  ),
];

/** The message for operations that take this long on average. */
export function tooSlow(ms: number): string {
  return `The service is too slow: an operation took ${ms.toFixed(1)} ms on average, but the limit is ${MAX_MS_PER_COMMAND.toFixed(1)}.`;
}

/** The message for a snapshot of one key that has this size. */
export function tooLarge(bytes: number): string {
  return `The snapshot is too large: it has ${bytes} bytes for one client and one key, but the limit is ${MAX_SNAPSHOT_BYTES}.`;
}

function speed(name: ScenarioSpec["name"], figures: Figures): ScenarioSpec<KvLab> {
  return {
    name,
    title: "ops complete fast enough",
    mit: mit(figures),
    async run(lab) {
      const caller = await lab.client();
      await caller.put("x", "");
      lab.step("1,000 appends, one after the other");
      const began = lab.now();
      let written = "";
      for (let at = 0; at < 1_000; at++) {
        await caller.append("x", `x 0 ${at} y`);
        written += `x 0 ${at} y`;
        const ms = lab.now() - began;
        expect(ms <= 1_000 * MAX_MS_PER_COMMAND, () => tooSlow(ms / (at + 1)));
      }
      expect((await caller.get("x")) === written, () => "The value is not what was appended.");
      await lab.check();
    },
  };
}

async function appendToOneKey(lab: KvLab): Promise<void> {
  const first = await lab.client();
  await first.put("k", "");
  lab.step("five clients append ten times each to one key");
  await Promise.all(
    Array.from({ length: 5 }, async (_, me) => {
      const caller = await lab.client();
      for (let at = 0; at < 10; at++) await caller.append("k", `x ${me} ${at} y`);
    }),
  );
  const value = await first.get("k");
  for (let me = 0; me < 5; me++) {
    const found = [...value.matchAll(new RegExp(`x ${me} (\\d+) y`, "g"))].map(([, at]) => Number(at));
    expect(
      found.join() === "0,1,2,3,4,5,6,7,8,9",
      () => `The value has these appends of client ${me}: ${found.join()}.`,
    );
  }
  await lab.check();
}

/** A partition leaves the leader with one other peer. Calls there must wait, and succeed when the partition heals. */
async function onePartition(lab: KvLab): Promise<void> {
  const first = await lab.client();
  await first.put("1", "13");
  const leader = await lab.leader();
  const minority = [leader, ...lab.ids.filter((id) => id !== leader).slice(0, 1)];
  const majority = lab.ids.filter((id) => !minority.includes(id));
  await lab.partition(majority, minority);
  lab.step("a majority makes progress");
  const inMajority = await lab.client(majority);
  await inMajority.put("1", "14");
  expect((await inMajority.get("1")) === "14", () => "The majority does not read what it wrote.");
  lab.step("a minority does not");
  const [putter, getter] = await Promise.all([lab.client(minority), lab.client(minority)]);
  const settled: string[] = [];
  const put = putter.put("1", "15").then(() => settled.push("put"));
  const get = getter.get("1").then(() => settled.push("get"));
  // Awaited below.
  for (const call of [put, get]) call.catch(() => {});
  await lab.sleep(ELECTION_MS);
  expect(settled.length === 0, () => `In a minority a ${settled.join(" and a ")} completed.`);
  expect((await inMajority.get("1")) === "14", () => "The majority sees what was put in the minority.");
  lab.step("the partition heals");
  await lab.partition();
  for (const client of [inMajority, putter, getter]) await lab.reconnect(client);
  const late = lab
    .sleep(30 * 100 + ELECTION_MS)
    .then(() => Promise.reject(new Error("The minority's calls did not complete within 4 s.")));
  await Promise.race([Promise.all([put, get]), late]);
  late.catch(() => {});
  expect((await first.get("1")) === "15", () => "The minority's put is missing after the partition has healed.");
  await lab.check();
}

/** A peer misses entries that the others then compact. It must catch up by a snapshot, and then serve clients. */
async function snapshotRpc(lab: KvLab): Promise<void> {
  const all = await lab.client();
  await all.put("a", "A");
  const [one, two, three] = lab.ids;
  if (one === undefined || two === undefined || three === undefined) throw new RangeError("three peers are needed");
  lab.step("two of three peers write many entries");
  await lab.partition([one, two], [three]);
  const firstTwo = await lab.client([one, two]);
  for (let at = 0; at < 50; at++) await firstTwo.put(String(at), String(at));
  await lab.sleep(ELECTION_MS);
  await firstTwo.put("b", "B");
  await lab.expectShortLogs(MAX_LOG_BYTES);
  lab.step("the third is needed now");
  await lab.partition([one, three], [two]);
  const others = await lab.client([one, three]);
  await others.put("c", "C");
  await others.put("d", "D");
  await expectValues(others, { a: "A", b: "B", 1: "1", 49: "49" });
  await lab.partition();
  await all.put("e", "E");
  await expectValues(all, { c: "C", e: "E", 1: "1" });
  await lab.check();
}

async function expectValues(caller: KvCaller, values: Readonly<Record<string, string>>): Promise<void> {
  for (const [key, value] of Object.entries(values)) {
    const found = await caller.get(key);
    expect(found === value, () => `"${key}" should be "${value}", but is "${found}".`);
  }
}

async function snapshotSize(lab: KvLab): Promise<void> {
  const caller = await lab.client();
  lab.step("write and read one key over and over");
  const sizes = await lab.snapshotsDuring(async () => {
    for (let at = 0; at < 200; at++) {
      await caller.put("x", "0");
      expect((await caller.get("x")) === "0", () => "The value read is not the value written.");
      await caller.put("x", "1");
      expect((await caller.get("x")) === "1", () => "The value read is not the value written.");
    }
    await lab.expectShortLogs(MAX_LOG_BYTES);
  });
  const largest = Math.max(...sizes);
  expect(sizes.length > 0, () => "No snapshot was taken.");
  expect(largest <= MAX_SNAPSHOT_BYTES, () => tooLarge(largest));
  await lab.check();
}
