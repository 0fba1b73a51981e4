import { describe, expect, it } from "vitest";
import { StateChunks } from "../../../src/actors/peer/state-chunks.ts";
import { DurableState } from "../../../src/cluster/replica/durable-state.ts";
import { type BuiltInWriter, DEFER } from "../../../src/machine/built-in-writer.ts";
import type { DurableStateMachine, StateReader, StateWriter } from "../../../src/machine/state-machine.ts";
import { EMPTY_SAVE } from "../../../src/raft/effects.ts";
import { backupOf } from "../../../src/storage/backup/write-backup.ts";
import { MemoryDisk } from "../../../src/storage/memory.ts";
import { metaWrite } from "../../../src/storage/tables/layout.ts";
import { CLIENT, onePeer, propose, query } from "../fixtures/one-peer.ts";

const CORRUPT = expect.objectContaining({ code: "ERR_STORAGE_CORRUPT" });

/** The ways to read the key "x", by the name that is their command or query. */
const READS: Readonly<Record<string, (state: StateReader) => unknown>> = {
  get: (state) => state.get("x"),
  entries: (state) => [...state.entries()],
  reverse: (state) => [...state.entries({ reverse: true })],
};

function orDefault(read: () => unknown): unknown {
  try {
    return read();
  } catch {
    return "absent";
  }
}

/** Catches every error. A command that is not a read stores its own text. */
class Careless implements DurableStateMachine<string, unknown, string> {
  readonly durable = true;
  readonly version: number = 0;

  apply(command: string, _context: unknown, state: StateWriter): unknown {
    if (command === "deferred") return (state as BuiltInWriter)[DEFER]((later) => later.put("y", later.get("x")));
    if (command === "recurse") return [state.get("unsaved"), this.apply(command, _context, state)];
    if (command in READS || command === "getter") return this.query(command, state);
    return state.put(command, command);
  }

  query(name: string, state: StateReader): unknown {
    const read = () => orDefault(() => READS[name === "getter" ? "get" : name]?.(state));
    return name === "getter" ? Object.defineProperty({}, "x", { enumerable: true, get: read }) : read();
  }
}

/** The only peer of a cluster whose saved state has these keys, and serves as its snapshot. */
function peerWith(keys: readonly string[], disk = new MemoryDisk()) {
  const peer = onePeer(new Careless(), ["a"], disk);
  peer.driver.iterate();
  peer.driver.request(CLIENT, propose(1, ...keys));
  do peer.driver.iterate();
  while (peer.driver.isBusy);
  peer.driver.requestSnapshot();
  peer.driver.iterate();
  peer.replies.length = 0;
  return { ...peer, disk };
}

describe("a read of the store that fails", () => {
  const cases = [...Object.keys(READS), "getter"].flatMap((name) => [
    [`the command ${name}`, propose(2, name, "later")] as const,
    [`the query ${name}`, query(2, [name])] as const,
  ]);

  it.each(cases)("stops the peer before it answers %s or saves anything", (_, request) => {
    const { driver, disk, replies } = peerWith(["x"]);
    disk.flipBit("machine", "akx", 40);
    driver.request(CLIENT, request);
    expect(() => driver.iterate()).toThrow(CORRUPT);
    expect(() => driver.iterate()).toThrow(CORRUPT);
    expect(replies).toEqual([]);
    if (request.kind === "propose") expect(() => driver.writeBack()).toThrow(CORRUPT);
  });

  it.each(cases)("includes a value that has its checksum but cannot be decoded, in %s", (_, request) => {
    const { driver, store, replies } = peerWith(["x"]);
    const applied = { index: driver.lastApplied, time: 0, version: 0 };
    store.save(EMPTY_SAVE, { applied, records: [{ key: "kx", value: Uint8Array.of(0xc1) }] });
    driver.request(CLIENT, request);
    expect(() => driver.iterate()).toThrow(CORRUPT);
    expect(replies).toEqual([]);
  });

  it("does not include a stack overflow of the state machine, which is the result of its command", () => {
    const { driver, replies } = peerWith(["x"]);
    driver.request(CLIENT, propose(2, "unsaved", "recurse"));
    do driver.iterate();
    while (driver.isBusy);
    expect(replies.at(-1)).toMatchObject({ kind: "results" });
  });

  it("does not become the result of the command that follows deferred writes", () => {
    const { driver, disk, replies } = peerWith(["x"]);
    disk.flipBit("machine", "akx", 40);
    driver.request(CLIENT, propose(2, "deferred", "later"));
    expect(() => driver.iterate()).toThrow(CORRUPT);
    expect(replies).toEqual([]);
  });

  class Migrating extends Careless {
    override readonly version = 1;
    migrate(_from: number, state: StateWriter): void {
      state.put("y", this.query("get", state));
    }
  }
  class Caching extends Careless {
    opened(state: StateReader): void {
      if (this.query("get", state) === "absent") throw new Error("the cache cannot be built");
    }
  }

  it.each([Migrating, Caching])("fails the start of %o with the error of the store", (Machine) => {
    const { disk } = peerWith(["x"]);
    disk.flipBit("machine", "akx", 40);
    expect(() => onePeer(new Machine(), ["a"], disk)).toThrow(CORRUPT);
  });
});

describe("a copy of the saved state", () => {
  type Peer = ReturnType<typeof peerWith>;
  const origin = { flotilla: "0", time: "", cluster: "c", peers: ["a"], currentTerm: 1 };
  const copies: Readonly<Record<string, (peer: Peer) => unknown>> = {
    "a transfer": ({ store }) => new StateChunks(store.machine.freeze(), 1 << 20).read(0),
    "a backup": ({ disk }) => [...backupOf(disk, origin)],
    "a hash": ({ store }) => [...new DurableState(new Careless(), store.machine).freeze().pieces],
    "a snapshot": ({ store }) => [...new DurableState(new Careless(), store.machine).snapshot()],
  };

  describe.each(Object.entries(copies))("%s", (_, copy) => {
    it.each([
      ["first", "!kb"],
      ["last", "qkb"],
      ["between the state and the sessions", "aob"],
    ])("fails if a damaged key sorts %s", (_, damaged) => {
      const peer = peerWith(["a", "b", "c"]);
      const { disk } = peer;
      disk.commit([metaWrite("machineRecords", 3)]);
      copy(peer);
      const value = disk.get("machine", "akb");
      disk.commit([
        { table: "machine", key: "akb", value: undefined },
        { table: "machine", key: damaged, value },
      ]);
      expect(() => copy(peer)).toThrow("2 records of the state were found, but it should have 3");
    });

    it("does not count the records of the previous state, which await removal", () => {
      const peer = peerWith(["a", "b", "c"]);
      const applied = { index: peer.driver.lastApplied, time: 0, version: 0 };
      peer.store.machine.replace(peer.store.machine.page({ from: "", to: "z", limit: 2 }), applied);
      peer.disk.commit([metaWrite("machineRecords", 5)]);
      expect(() => copy(peer)).not.toThrow();
    });
  });
});
