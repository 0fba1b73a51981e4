import { describe, expect, it, vi } from "vitest";
import DurableKeyValueMap from "../../../src/cluster/kv/map/durable-key-value.ts";
import { CLIENT, onePeer, propose } from "../fixtures/one-peer.ts";

const put = (key: string, bytes: number) => ({ op: "put", key, value: new Uint8Array(bytes) });

/** A peer whose store takes `stepMs` for each step of a save's preparation. */
function setUp(stepMs: number) {
  const peer = onePeer(new DurableKeyValueMap(), ["a"]);
  const { machine } = peer.store;
  const prepare = machine.prepare?.bind(machine);
  const steps = vi.fn(() => {
    peer.time.now += stepMs;
  });
  machine.prepare = (change) => {
    const rest = prepare?.(change) as Iterator<void>;
    return {
      next() {
        steps();
        return rest.next();
      },
    };
  };
  const save = vi.spyOn(peer.store, "save");
  const savedIndexes = () => save.mock.calls.flatMap(([, change]) => (change ? [change.applied.index] : []));
  let id = 0;
  const write = (bytes: number) => {
    peer.driver.request(CLIENT, propose(++id, put(`key ${id}`, bytes)));
    peer.driver.iterate();
  };
  peer.driver.iterate();
  return { ...peer, steps, savedIndexes, write };
}

describe("a save of the durable state", () => {
  it("takes one step in each iteration, and contains no entry that is committed meanwhile", () => {
    const peer = setUp(0);
    peer.write(600_000);
    const index = peer.driver.raft.commitIndex;
    while (peer.steps.mock.calls.length === 0) peer.driver.iterate();
    peer.write(1);
    expect(peer.steps).toHaveBeenCalledTimes(2);
    expect(peer.savedIndexes()).toEqual([]);
    peer.write(1);
    expect(peer.savedIndexes()).toEqual([index]);
    peer.driver.iterate();
    peer.driver.writeBack();
    expect(peer.savedIndexes()).toEqual([index, index + 2]);
  });

  it("is complete if it is requested between two steps", () => {
    const peer = setUp(0);
    peer.write(600_000);
    while (peer.steps.mock.calls.length === 0) peer.driver.iterate();
    peer.driver.writeBack();
    expect(peer.savedIndexes()).toEqual([peer.driver.raft.commitIndex]);
    expect(peer.store.machine.page({ from: "", to: "\uffff", limit: 10 }).map(({ key }) => key)).toContainEqual(
      expect.stringContaining("key 1"),
    );
  });

  it("is followed by a wait in proportion to the sum of its steps", () => {
    const peer = setUp(20);
    peer.write(600_000);
    while (peer.savedIndexes().length === 0) peer.driver.iterate();
    const savedAt = peer.time.now;
    expect(peer.steps).toHaveBeenCalledTimes(2);
    peer.write(1);
    const savesAfter = (ms: number) => {
      peer.time.now = savedAt + ms;
      do peer.driver.iterate();
      while (peer.driver.isBusy);
      return peer.savedIndexes().length;
    };
    expect([savesAfter(1_999), savesAfter(2_000)]).toEqual([1, 2]);
  });

  it("is sized by its longest step, and not by their sum", () => {
    /** How many more entries the second save has than the first. A step may take 40 ms. */
    const growth = (stepMs: number) => {
      const peer = setUp(stepMs);
      while (peer.savedIndexes().length < 2) peer.write(10_000);
      const [first = 0, second = 0] = peer.savedIndexes();
      return second - 2 * first;
    };
    expect(growth(30)).toBeGreaterThan(0);
    expect(growth(90)).toBeLessThan(0);
  });
});
