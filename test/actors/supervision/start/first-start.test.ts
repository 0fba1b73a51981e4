import { expect, it } from "vitest";
import { FirstStart } from "../../../../src/actors/supervision/start/first-start.ts";
import type { ErrorData } from "../../../../src/base/errors/error-data.ts";
import type { EventData } from "../../../../src/cluster/monitoring/cluster-event.ts";
import type { RestartSettings } from "../../../../src/cluster/threads/restarter.ts";
import { raftError } from "../../fixtures/cluster.ts";

const RESTART: RestartSettings = { intensity: 2, periodMs: 1, backoffMs: [1, 1] };
const REASON: ErrorData = { code: "ERR_STORAGE_FAILED", message: "the disk hums", outcome: "unknown" };

const up = (peer: string): EventData => ({ type: "up", peer, incarnation: 1 });
const crash = (peer: string): EventData => ({ type: "crash", peer, incarnation: 1, requested: false, error: REASON });
const failedStart = (peer: string): EventData => ({ type: "restart", peer, delayMs: 1, error: REASON });

/** The outcome of the start: "up", its error, or undefined while it is undecided. */
async function outcome(start: FirstStart): Promise<unknown> {
  return Promise.race([
    start.settled.then(
      () => "up",
      (error: unknown) => error,
    ),
    new Promise((resolve) => setImmediate(resolve)),
  ]);
}

it("succeeds as soon as a majority is up at the same time, even if peers died before", async () => {
  const start = new FirstStart(["a", "b", "c"], RESTART);
  for (const event of [up("a"), crash("a"), crash("b"), up("b")]) start.take(event);
  expect(await outcome(start)).toBeUndefined();
  start.take(up("a"));
  expect(await outcome(start)).toBe("up");
});

it.each([
  ["given up", (peer: string): EventData => ({ type: "given-up", peer, error: REASON }), "ERR_STORAGE_FAILED"],
  ["without room on its disk", (peer: string): EventData => ({ type: "disk-full", peer, error: REASON }), REASON.code],
  ["wedged", (peer: string): EventData => ({ type: "wedged", peer }), "ERR_WEDGED"],
])("fails if the second of three peers is %s", async (_what, event, code) => {
  const start = new FirstStart(["a", "b", "c"], RESTART);
  start.take(up("a"));
  start.take(event("b"));
  expect(await outcome(start)).toBeUndefined();
  start.take(event("c"));
  expect(await raftError(start.settled)).toMatchObject({ code });
});

it.each([
  ["die", crash],
  ["cannot be started", failedStart],
])("fails if peers %s again and again, even if the restart policy sets no limit", async (_what, event) => {
  for (const [intensity, borne] of [
    [2, 3],
    [Number.POSITIVE_INFINITY, 11],
  ] as const) {
    const start = new FirstStart(["a", "b"], { ...RESTART, intensity });
    for (let time = 0; time < borne; time++) start.take(event("a"));
    expect(await outcome(start)).toBeUndefined();
    start.take(event("a"));
    const error = await raftError(start.settled);
    expect(error).toMatchObject({ code: "ERR_GIVEN_UP", cause: { code: REASON.code, message: REASON.message } });
    expect(error.message).toContain(REASON.message);
  }
});

it("fails with the first death if there are no restarts, and says why", async () => {
  const start = new FirstStart(["a", "b", "c"], false);
  start.take(crash("a"));
  start.take(crash("b"));
  expect(await raftError(start.settled)).toMatchObject({ code: REASON.code });
});

it.each<[ErrorData["code"][], string, boolean]>([
  [["ERR_STORAGE_CORRUPT", "ERR_MACHINE_MODULE"], "ERR_MACHINE_MODULE", false],
  [["ERR_DIRECTORY_ABSENT", "ERR_MACHINE_MODULE"], "ERR_MACHINE_MODULE", false],
  [["ERR_STORAGE_FAILED", "ERR_MACHINE_MODULE"], "ERR_MACHINE_MODULE", false],
  [["ERR_STORAGE_LOST", "ERR_MACHINE_THREW"], "ERR_MACHINE_THREW", false],
  [["ERR_STORAGE_CORRUPT", "ERR_STORAGE_LOST"], "ERR_STORAGE_CORRUPT", true],
])(
  "if two of three peers fail with %j, the reason is %s, and a salvage is advised: %s",
  async (codes, code, salvages) => {
    const start = new FirstStart(["0", "1", "2"], RESTART);
    for (const [at, code] of codes.entries())
      start.take({ type: "given-up", peer: `${at}`, error: { ...REASON, code } });
    const error = await raftError(start.settled);
    expect([error.code, error.message.includes("--salvage")]).toEqual([code, salvages]);
  },
);

it("leaves it to a leader once the members have changed, and fails only if the latest log's voters have no majority", async () => {
  const begin = (confirm: () => Promise<string[]>) => {
    const start = new FirstStart(["a", "b", "c", "d", "e"], false, confirm);
    const join = (peer: string, lastIndex: number, voters: string[]) => {
      start.report(peer, { latest: { voters }, committed: { voters }, lastTerm: 1, lastIndex });
      start.take(up(peer));
    };
    join("a", 1, ["a", "b", "c"]);
    for (const peer of ["b", "c"]) start.take(crash(peer));
    join("d", 9, ["a", "d", "e"]);
    return start;
  };
  expect(await outcome(begin(async () => ["a", "d", "e"]))).toBe("up");
  const start = begin(() => new Promise(() => {}));
  start.take(crash("e"));
  expect(await outcome(start)).toBeUndefined();
  start.take(crash("a"));
  expect(await raftError(start.settled)).toMatchObject({ code: REASON.code });
});

it.each([
  { voters: "abc", open: "ab", absent: "a", expected: undefined },
  { voters: "abcd", open: "abd", absent: "ac", expected: expect.objectContaining({ code: REASON.code }) },
])("ignores a removal that only a learner has: $voters without $absent", async ({ voters, open, absent, expected }) => {
  const start = new FirstStart([...voters, "u"], false, () => new Promise(() => {}));
  const committed = { voters: [...voters], learners: ["u"] };
  start.report("u", { latest: { voters: [...open], learners: ["u"] }, committed, lastTerm: 1, lastIndex: 9 });
  start.take(up("u"));
  for (const peer of voters) {
    if (!absent.includes(peer)) start.report(peer, { latest: committed, committed, lastTerm: 1, lastIndex: 8 });
    start.take(absent.includes(peer) ? crash(peer) : up(peer));
  }
  expect(await outcome(start)).toEqual(expected);
});

it("needs a majority that is up even after a leader has confirmed the voters, and names the way back", async () => {
  const start = new FirstStart(["a", "b", "c"], false, async () => ["a", "b", "c"]);
  start.onMigrated("a");
  start.take(up("a"));
  expect(await outcome(start)).toBeUndefined();
  for (const peer of ["b", "c"]) start.take(crash(peer));
  expect((await raftError(start.settled)).message).toMatch(/the disk hums.*Only a migrated.*replacePeer/);
});

it("after a migration, waits for the other peers that have not died, and then needs its majority still", async () => {
  const waited = Promise.withResolvers<void>();
  let awaited = (): readonly string[] => [];
  const start = new FirstStart([..."abcde"], RESTART, undefined, (others) => {
    awaited = others;
    return waited.promise;
  });
  start.onMigrated("a");
  for (const event of [up("a"), up("b"), up("c"), crash("d")]) start.take(event);
  expect([await outcome(start), awaited()]).toEqual([undefined, [..."abce"]]);
  start.take(crash("c"));
  waited.resolve();
  expect(await outcome(start)).toBeUndefined();
  start.take(up("e"));
  expect(await outcome(start)).toBe("up");
});
