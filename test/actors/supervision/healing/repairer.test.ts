import { dirname } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { RaftError } from "../../../../src/base/errors/errors.ts";
import { MemoryMembers, MIB, STORE_BYTES } from "../../fixtures/memory-members.ts";

vi.mock("../../../../src/timers.ts", async (original) => ({
  ...(await original<object>()),
  ...(await import("../../fixtures/global-timers.ts")),
}));
// The model's stores have no files. Each is found, unless its peer is among these.
const deleted = vi.hoisted(() => new Set<string>());
vi.mock("node:fs/promises", async (original) => ({
  ...(await original<object>()),
  access: async (file: string) => {
    if (deleted.has(dirname(file))) throw Object.assign(new Error(file), { code: "ENOENT" });
  },
}));

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
  deleted.clear();
});

const pass = (seconds: number) => vi.advanceTimersByTimeAsync(seconds * 1_000);
const repairing = (count?: number, directory?: string) => new MemoryMembers(count, directory).start({ repair: true });
const foldersOf = (cluster: MemoryMembers) => [...cluster.folders.keys()].sort();

test.each([
  ["does not fit", 20],
  ["would leave the voters nothing", 35],
])("a repair whose store %s waits for space, says so once, and then goes on", async (_, freeMib) => {
  const cluster = await repairing(3, "shared");
  cluster.capacity = 3 * STORE_BYTES + freeMib * MIB;
  cluster.damage("p2");
  await pass(120);
  expect([cluster.created, cluster.repairsOf("p2")]).toEqual([[], ["ERR_STORAGE_FULL"]]);
  cluster.capacity += 60 * MIB;
  await pass(5);
  expect(cluster.log).toEqual({ voters: ["p1", "p3", "p2-r1"], learners: [], removed: ["p2"] });
  expect(foldersOf(cluster)).toEqual(["p1", "p2-r1", "p2@removed", "p3"]);
});

test("voters on other disks need no space on that of the repair", async () => {
  const cluster = await repairing();
  cluster.capacity = 2 * STORE_BYTES + 5 * MIB;
  cluster.damage("p2");
  await pass(5);
  expect(cluster.repairsOf("p2")).toEqual(["started", "done"]);
});

test("a learner that outgrows the disk is deleted before the voters run short, and is not tried again", async () => {
  const cluster = await repairing(3, "shared");
  cluster.capacity = 3 * STORE_BYTES + 100 * MIB;
  cluster.filledBytes = 200 * MIB;
  cluster.damage("p2");
  await pass(600);
  expect(cluster.leastFree).toBeGreaterThan(STORE_BYTES);
  expect(cluster.log).toEqual({ voters: ["p1", "p2", "p3"], learners: [], removed: ["p2-r1"] });
  expect(foldersOf(cluster)).toEqual(["p1", "p2", "p3"]);
});

test("a learner gives way when other files take the space, even if nothing can be recorded until then", async () => {
  const cluster = await repairing(3, "shared");
  cluster.beforeStep = (step) => {
    if (step === "caught-up") cluster.capacity = 3 * STORE_BYTES + MIB;
    if (step === "leave" && cluster.folders.has("p2-r1")) throw new RaftError("ERR_STORAGE_FULL", "the disk is full");
  };
  cluster.damage("p2");
  await pass(60);
  expect(cluster.log).toEqual({ voters: ["p1", "p2", "p3"], learners: [], removed: ["p2-r1"] });
  expect(foldersOf(cluster)).toEqual(["p1", "p2", "p3"]);
});

test("a repair whose disk has gone uses no id, and holds up no other", async () => {
  const cluster = await repairing(5);
  cluster.absent.add("of-p2");
  cluster.damage("p2");
  cluster.damage("p4");
  await pass(5);
  expect(cluster.created).toEqual(["p4-r1"]);
  expect([cluster.repairsOf("p2"), cluster.repairsOf("p4")]).toEqual([["ERR_DIRECTORY_ABSENT"], ["started", "done"]]);
});

test("a peer whose files are gone and whose restart hangs holds up no repair", async () => {
  const cluster = await repairing(5);
  deleted.add("p2");
  await pass(2);
  expect(cluster.leadership.isUp("p2")).toBe(false);
  cluster.damage("p4");
  await pass(5);
  expect(cluster.repairsOf("p4")).toEqual(["started", "done"]);
});

test("a repair whose learner never catches up lets another go first, and its retries leave little behind", async () => {
  const cluster = await repairing(5);
  cluster.isReachable = (id) => !id.startsWith("p2");
  cluster.damage("p2");
  cluster.damage("p4");
  await pass(40);
  expect(cluster.repairsOf("p4")).toEqual(["started", "done"]);
  await pass(3_600);
  expect(cluster.created.filter((id) => id.startsWith("p2"))).toHaveLength(5);
  expect(cluster.log.learners).toEqual([]);
  expect(foldersOf(cluster)).toEqual(["p1", "p2", "p3", "p4-r1", "p4@removed", "p5"]);
});

test("a repair that is killed at any step is finished by the next start, with the same learner", async () => {
  for (let fatal = 1, isKilled = true; isKilled; fatal++) {
    const cluster = await repairing();
    cluster.filledBytes = MIB;
    let steps = 0;
    cluster.beforeStep = () => void (++steps === fatal && cluster.kill());
    cluster.damage("p2");
    await pass(5);
    isKilled = steps >= fatal;
    cluster.kill();
    cluster.beforeStep = () => {};
    await cluster.start({ repair: true });
    await pass(5);
    expect(cluster.log, `step ${fatal}`).toEqual({ voters: ["p1", "p3", "p2-r1"], learners: [], removed: ["p2"] });
    expect(foldersOf(cluster), `step ${fatal}`).toEqual(["p1", "p2-r1", "p2@removed", "p3"]);
    cluster.kill();
  }
});
