import { beforeEach, expect, test, vi } from "vitest";
import { findDamage } from "../../../../src/actors/supervision/healing/find-damage.ts";
import { Scrubber } from "../../../../src/actors/supervision/healing/scrubber.ts";
import { RaftError } from "../../../../src/base/errors/errors.ts";
import { delay, nextIteration } from "../../../../src/timers.ts";

vi.mock("../../../../src/actors/supervision/healing/find-damage.ts", () => ({ findDamage: vi.fn() }));
vi.mock("../../../../src/timers.ts", async (original) => ({ ...(await original()), delay: vi.fn() }));

beforeEach(() => void vi.resetAllMocks());

/** Asks a scrubber without passes to check p1 soon. Its delays last until `elapse` is called. */
function checkSoon({ isSpare = false } = {}) {
  const delays: (() => void)[] = [];
  vi.mocked(delay).mockImplementation(() => new Promise((resolve) => delays.push(() => resolve(undefined as never))));
  const peer = {
    path: "p1",
    isUp: true,
    isStarting: false,
    epoch: 0,
    start: vi.fn(async () => {}),
    fail() {},
    ask() {},
  };
  const peers = new Map([["p1", peer]]);
  const outcomes: string[] = [];
  const scrubber = new Scrubber({
    settings: false,
    peers: () => peers,
    voters: () => ["p1"],
    stopIfSpare: async () => isSpare,
    emit: (event) => void (event.type === "scrub" && outcomes.push(event.outcome)),
  });
  scrubber.checkSoon("p1");
  async function elapse(): Promise<void> {
    delays.shift()?.();
    await nextIteration();
  }
  return { scrubber, peer, peers, outcomes, delays, elapse };
}

test("a single check waits for its peer to be up, and is repeated until the store could be read", async () => {
  const { peer, outcomes, delays, elapse } = checkSoon();
  peer.isUp = false;
  await elapse();
  expect(findDamage).not.toHaveBeenCalled();
  peer.isUp = true;
  vi.mocked(findDamage).mockRejectedValueOnce(new RaftError("ERR_STORAGE_FAILED", "no process can be started"));
  await elapse();
  await elapse();
  expect(outcomes).toEqual(["skipped", "sound"]);
  expect(delays).toEqual([]);
});

test.each([
  ["restarts a peer whose damage is not confirmed", 0, 1],
  ["leaves that peer down if the app has stopped it meanwhile", 1, 0],
])("it %s", async (_what, stops, starts) => {
  const { peer, outcomes, elapse } = checkSoon({ isSpare: true });
  const damage = new RaftError("ERR_STORAGE_CORRUPT", "a checksum fails");
  vi.mocked(findDamage).mockResolvedValueOnce(damage).mockResolvedValueOnce(damage);
  vi.mocked(findDamage).mockImplementationOnce(async () => {
    peer.epoch += stops;
    return undefined;
  });
  await elapse();
  expect(outcomes).toEqual(["sound"]);
  expect(peer.start).toHaveBeenCalledTimes(starts);
});

test("it ends when its peer is removed", async () => {
  const { peers, outcomes, delays, elapse } = checkSoon();
  peers.clear();
  await elapse();
  expect([...outcomes, ...delays]).toEqual([]);
});

test("a stop aborts its delay and its reading", async () => {
  const { scrubber, outcomes, delays, elapse } = checkSoon();
  vi.mocked(findDamage).mockImplementation(
    (_peer, _path, signal) => new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason))),
  );
  await elapse();
  await scrubber.stop();
  await nextIteration();
  expect(vi.mocked(delay).mock.calls[0]?.[2]?.signal?.aborted).toBe(true);
  expect([...outcomes, ...delays]).toEqual([]);
});
