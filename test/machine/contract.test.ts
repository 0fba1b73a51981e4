// @ts-nocheck: these machines break their interface on purpose.
import { AsyncLocalStorage } from "node:async_hooks";
import { describe, expect, it } from "vitest";
import { machineThrew } from "../../src/cluster/client/machine-threw.ts";
import DurableKeyValueMap from "../../src/cluster/kv/map/durable-key-value.ts";
import { KeyValueMap } from "../../src/cluster/kv/map/key-value.ts";
import { DurableState } from "../../src/cluster/replica/durable-state.ts";
import { Replica } from "../../src/cluster/replica/replica.ts";
import { decode, decodeResults, encodeResults, pack } from "../../src/machine/codec/codec.ts";
import { factoryOf } from "../../src/machine/loading/load.ts";
import { packOpenSession, packSessionCommand } from "../../src/machine/sessions.ts";
import { EMPTY_SAVE } from "../../src/raft/effects.ts";
import { EntryKind, EntryReader, packEntries, stampBatch } from "../../src/raft/entry.ts";
import EtcdMachine from "../../src/services/etcd/machine.ts";
import ObjectStore from "../../src/services/object/store/object-store.ts";
import { MemoryDisk, MemoryStore } from "../../src/storage/memory.ts";
import { onePeer, query } from "../actors/fixtures/one-peer.ts";

const PLAIN = {
  apply() {},
  query() {},
  snapshot: () => Uint8Array.of(1, 2, 3),
  restore(chunks) {
    Array.from(chunks);
  },
};
const DURABLE = { durable: true, apply: (key, _, state) => state.put(key, 1), query: (key, state) => state.get(key) };
/** The bytes before the machine's in a snapshot without sessions. */
const HEADER_BYTES = 12;

/** A replica as peers and hosts have it. */
function replicaOf(machine, disk = new MemoryDisk()) {
  const identity = { cluster: "c", peer: "a", store: "s" };
  const store = MemoryStore.open({ disk, identity, configuration: { voters: ["a"] }, born: false });
  const warnings: string[] = [];
  const held = machine.durable === true ? new DurableState(machine, store.machine) : machine;
  const replica = new Replica("a", held, { enter() {}, leave() {} }, ({ message }) => warnings.push(message));
  replica.start(store.state, () => []);
  const info = { index: 9, term: 1, time: 1, version: 0, configuration: { voters: ["a"] }, chunks: 1, bytes: 0 };
  const applyEntry = (kind, data) => {
    const batch = stampBatch(packEntries(kind, [data]), { firstIndex: replica.lastApplied + 1, term: 1, time: 1 });
    return decodeResults(encodeResults(replica.apply(new EntryReader(batch, batch.firstIndex), batch.lastIndex)))[0];
  };
  return {
    replica,
    warnings,
    applyEntry,
    apply: (command) => applyEntry(EntryKind.command, pack(command)),
    snapshot() {
      if (replica.isDurable) store.save(EMPTY_SAVE, replica.change());
      return Buffer.concat([...replica.snapshot()]);
    },
    /** As at a start, from chunks of one byte. */
    restore: (bytes) => replica.restore(info, chunksOf(bytes)),
    /** As a follower or a host does. */
    install(bytes) {
      for (const [number, data] of chunksOf(bytes).entries()) replica.prepare({ number, data, of: info });
      replica.restore(info, chunksOf(bytes));
    },
  };
}

const chunksOf = (bytes) => Array.from(bytes, (byte) => Uint8Array.of(byte));
const SNAPSHOT = replicaOf(PLAIN).snapshot();

describe("snapshot", () => {
  it.each(
    Object.entries({
      bytes: (pages) => pages[0],
      "an array": (pages) => pages,
      "a Set": (pages) => new Set(pages),
      "an array's iterator": (pages) => pages.values(),
      "a Map's values": (pages) => new Map(pages.entries()).values(),
      *"the first chunk of a generator"(pages) {
        yield pages[0];
      },
    }),
  )("of the live state is the state of that moment: %s", (_, view) => {
    const pages = [Buffer.of(1), Buffer.of(1)];
    const { replica } = replicaOf({ ...PLAIN, snapshot: () => view(pages) });
    const [saved, hashed] = [replica.snapshot(), replica.freeze().pieces];
    for (const page of pages) page.fill(2);
    expect(new Set(Buffer.concat([...saved]).subarray(HEADER_BYTES))).toEqual(new Set([1]));
    expect(new Set(Buffer.concat([...hashed]))).toEqual(new Set([1]));
  });

  it("reads a generator lazily, copies a reused buffer, and closes a generator that is dropped", () => {
    const steps: unknown[] = [];
    function* snapshot() {
      const buffer = new Uint8Array(1);
      try {
        for (const byte of [1, 2, 3]) yield buffer.fill(steps.push(byte));
      } finally {
        steps.push("closed");
      }
    }
    const { pieces } = replicaOf({ ...PLAIN, snapshot }).replica.freeze();
    expect(steps).toEqual([1]);
    const [first, second] = pieces;
    expect([first, second, steps]).toEqual([Uint8Array.of(1), Uint8Array.of(2), [1, 2, "closed"]]);
  });

  it("may be empty", () => {
    for (const view of [[], [].values(), (function* () {})(), new Uint8Array(), ""]) {
      expect(replicaOf({ ...PLAIN, snapshot: () => view }).snapshot()).toHaveLength(HEADER_BYTES);
    }
  });

  it("of the built-in map is not copied", () => {
    const view = new KeyValueMap().snapshot();
    expect(replicaOf({ ...PLAIN, snapshot: () => view }).replica.freeze().pieces).toBe(view);
  });

  it.each([
    [() => "text", "returned a value of type String, not bytes: use Buffer.from(text)"],
    [() => new ArrayBuffer(1), "ArrayBuffer, not bytes: use new Uint8Array(buffer)"],
    [() => new Uint32Array(1), "Uint32Array, not bytes: use new Uint8Array(view.buffer"],
    [() => {}, "returned undefined, not bytes"],
    [() => ({ total: 1 }), "Object, not bytes: encode the state"],
    [() => ["text"], "yielded a value of type String"],
    [() => [Promise.reject(new Error("late"))], "Promise, not bytes: it must be synchronous"],
    [async function* () {}, "AsyncGenerator, not bytes: it must be synchronous"],
    [async () => new Uint8Array(), "snapshot of the state machine returned a promise"],
    [() => Promise.reject(new Error("late")), "snapshot of the state machine returned a promise"],
  ])("fails with its cause, and stores nothing: %s", (snapshot, message) => {
    const peer = onePeer({ ...PLAIN, snapshot }, ["a"]);
    peer.driver.iterate();
    const answers = peer.requestSnapshot();
    peer.driver.iterate();
    peer.driver.iterate();
    expect(answers).toMatchObject([{ code: "ERR_MACHINE_THREW", message: expect.stringContaining(message) }]);
    expect(peer.saves.flatMap(({ chunks }) => chunks)).toEqual([]);
  });
});

describe("restore", () => {
  const restoreWith = (restore) => replicaOf({ ...PLAIN, restore }).restore(SNAPSHOT);

  it.each([
    [async () => await 0, "restore of the state machine returned a promise"],
    [() => new Promise(() => {}), "restore of the state machine returned a promise"],
    [async () => JSON.parse("{"), "restore of the state machine returned a rejected promise: SyntaxError"],
    [(chunks) => [...chunks, ...chunks], "can be read only once"],
    [(chunks) => [chunks[Symbol.iterator]().next(), ...chunks], "can be read only once"],
    [() => {}, "has left chunks unread"],
    [([_first]) => {}, "has left chunks unread"],
    [(chunks) => [chunks.next(), chunks.next()], "has left chunks unread"],
  ])("is refused: %s", (restore, message) => {
    expect(() => restoreWith(restore)).toThrow(message);
    // Promises then have further properties.
    const storage = new AsyncLocalStorage();
    expect(() => storage.run({}, () => restoreWith(restore))).toThrow(message);
    storage.disable();
  });

  it.each([undefined, "<pending>", { next: new Promise(() => {}) }])(
    "may be async if it has finished, with %o",
    (value) => {
      expect(() => restoreWith(async (chunks) => [...chunks] && value)).not.toThrow();
    },
  );

  it("may read one pass in several steps, also through the iterable's own methods", () => {
    const seen: unknown[] = [];
    restoreWith((chunks) => {
      const iterator = chunks[Symbol.iterator]();
      seen.push(iterator.next().value, ...iterator);
    });
    restoreWith((chunks) => seen.push(chunks.next().value, chunks.next().value, chunks.next().value));
    expect([...Buffer.concat(seen)]).toEqual([1, 2, 3, 1, 2, 3]);
  });

  it.each(["restore", "install"])("gets chunks that own their buffers: %s", (how) => {
    const seen: number[][] = [];
    const add = (chunk) => void seen.push([...new Uint8Array(chunk.buffer)]);
    const machine = {
      ...PLAIN,
      restore: (chunks) => [...chunks].forEach(add),
      beginRestore: () => ({ add, finish() {} }),
    };
    const { replica } = replicaOf(machine);
    const info = { index: 1, time: 1, version: 0, chunks: 1 };
    if (how === "install") replica.prepare({ number: 0, data: SNAPSHOT, of: info });
    replica.restore(info, [SNAPSHOT]);
    expect(seen).toEqual([[1, 2, 3]]);
  });

  it("need not ask for more after the last chunk, nor read an empty snapshot", () => {
    expect(() => restoreWith(([_one, _two, _three]) => {})).not.toThrow();
    expect(() => replicaOf({ ...PLAIN, restore() {} }).restore(SNAPSHOT.subarray(0, HEADER_BYTES))).not.toThrow();
  });

  it.each(["add", "finish"])("refuses a Restoration whose %s is unfinished, and accepts a finished one", (method) => {
    const install = (call) =>
      replicaOf({ ...PLAIN, beginRestore: () => ({ add() {}, finish() {}, [method]: call }) }).install(SNAPSHOT);
    expect(() => install(async () => await 0)).toThrow(`Restoration.${method} of the state machine returned a promise`);
    expect(() => install(async () => {})).not.toThrow();
  });

  it("takes the place of an async beginRestore", () => {
    const seen: Uint8Array[] = [];
    const beginRestore = () => Promise.reject(new Error("late"));
    replicaOf({ ...PLAIN, restore: (chunks) => seen.push(...chunks), beginRestore }).install(SNAPSHOT);
    expect([...Buffer.concat(seen)]).toEqual([1, 2, 3]);
  });

  it.each(["restore", "install"])("names a switch between a durable machine and one in memory: %s", (how) => {
    const durable = replicaOf(DURABLE);
    durable.apply("a");
    const written = durable.snapshot();
    for (const machine of [PLAIN, { ...PLAIN, beginRestore: () => ({ add() {}, finish() {} }) }]) {
      expect(() => replicaOf(machine)[how](written)).toThrow("but this one is not durable; a cluster cannot switch");
    }
    for (const bytes of [SNAPSHOT, SNAPSHOT.subarray(0, HEADER_BYTES)]) {
      expect(() => replicaOf(DURABLE)[how](bytes)).toThrow("but this one is durable; a cluster cannot switch");
    }
    expect(() => replicaOf(DURABLE)[how](written)).not.toThrow();
  });
});

describe("a durable machine", () => {
  it.each([async () => {}, async (_, state) => state.put(await "b", 2)])("cannot migrate with %s", (migrate) => {
    const disk = new MemoryDisk();
    const old = replicaOf(DURABLE, disk);
    old.apply("a");
    old.snapshot();
    const start = () => replicaOf({ ...DURABLE, version: 1, migrate }, disk);
    expect(start).toThrow("migrate of the state machine returned a promise");
    expect(replicaOf(DURABLE, disk).replica.answer(pack("a"), false)).toMatchObject({ result: 1 });
  });

  it("is warned of an async opened", () => {
    expect(replicaOf({ ...DURABLE, async opened() {} }).warnings).toEqual([expect.stringContaining("opened returned")]);
  });

  it("cannot write in query or opened, nor with a writer that it has kept", () => {
    let kept: unknown;
    const { apply, replica } = replicaOf({
      durable: true,
      apply(_command, _context, state) {
        kept = state;
      },
      query: (isKept, state) => (isKept ? kept : state).put("a", 1),
    });
    apply(0);
    expect(replica.answer(pack(true), false).threw.message).toContain("written to after apply had returned");
    expect(replica.answer(pack(false), false).threw.message).toContain("put is not a function");
    expect(() => replicaOf({ ...DURABLE, opened: (state) => state.put("a", 1) })).toThrow("put is not a function");
  });

  it.each([
    [{ prefx: "b" }, "range.prefx: no such option: did you mean prefix?"],
    [{ limit: 1 }, "range.limit: no such option"],
    [{ from: 1 }, "range.from: expected a string, got 1"],
    [{ reverse: "no" }, "range.reverse: expected true or false"],
    [["a", "b"], "range: expected an object"],
    ["b", "range: expected an object with prefix"],
  ])("is refused the range %o", (range, expected) => {
    const { replica } = replicaOf({ ...DURABLE, query: (given, state) => [...state.entries(given)] });
    expect(replica.answer(pack(range), false).threw.message).toContain(expected);
  });
});

describe("a query", () => {
  const answerOf = (members) => {
    const peer = onePeer({ ...PLAIN, ...members }, ["a"]);
    peer.driver.request(1, query(1, [0], { consistency: "local" }));
    // Time passes, so that a preparation without an end cannot block the test.
    let now = 0;
    Object.defineProperty(peer.time, "now", { get: () => (now += 0.1) });
    for (let count = 0; count < 5; count++) peer.driver.iterate();
    return peer.replies.flatMap((reply) => (reply.kind === "answers" ? decodeResults(reply.answers) : []))[0];
  };

  it.each([async function* () {}, () => Promise.reject(new Error("late")), () => null, () => [1]])(
    "is answered after the prepareQuery %s",
    (prepareQuery) => {
      expect(answerOf({ prepareQuery, query: () => 7 })?.result).toBe(7);
    },
  );

  it("whose answer cannot be encoded is not said to be applied", () => {
    expect(answerOf({ query: () => new Map() })?.threw?.message).toBe("answer: an instance of Map cannot be encoded");
  });
});

describe("the members of a class", () => {
  class Plain {
    apply() {}
    query() {}
    snapshot() {}
    restore() {}
  }
  class Durable {
    durable = true;
    apply() {}
    query() {}
  }
  const classOf = (Base, members: string) => new Function("Base", `return class extends Base { ${members} }`)(Base);
  const load = async (Base, members: string) => (await factoryOf(classOf(Base, members), "m", undefined, []))();
  const warningsOf = (Base, members: string) => replicaOf(new (classOf(Base, members))()).warnings;

  it.each([
    [Plain, "static version = 2", "static version has no effect"],
    [KeyValueMap, "static version = 99", "static version has no effect"],
    [Durable, "static get appliesSince() { return 1 }", "static appliesSince has no effect"],
    [Plain, "static durable = true", "static durable has no effect"],
    [Durable, "static migrate() {}", "static migrate has no effect"],
    [Plain, "migrate() {}", "migrate is never called"],
    [KeyValueMap, "migrate = () => {}", "migrate is never called"],
    [Plain, "opened() {}", "opened is never called"],
    [Durable, "snapshot() {}", "snapshot is never called"],
  ])("are refused: %o with %s", async (Base, members, problem) => {
    await expect(load(Base, members)).rejects.toMatchObject({
      code: "ERR_MACHINE_MODULE",
      message: expect.stringContaining(problem),
    });
  });

  it.each([
    [Plain, "static version = 2; version = this.constructor.version"],
    [Plain, "migrate() {} restore() { this.migrate() }"],
    [Durable, "restore() {} apply({ op }) { this[op]() }"],
    [Durable, "static opened = 0"],
    [Durable, "static migrate() {} apply() { this.constructor.migrate() }"],
  ])("are not refused if they may have an effect: %o with %s", async (Base, members) => {
    await expect(load(Base, members)).resolves.toBeInstanceOf(Base);
  });

  it.each([
    [Plain, "version = 1.5", "version is 1.5"],
    [Plain, "version = '2'", "version is '2'"],
    [Durable, "version = -1", "version is -1"],
    [Plain, "version = NaN", "version is NaN"],
    [Plain, "durable = 'true'", "durable is 'true'"],
    [Plain, "verison = 2", "verison has no effect; did you mean version?"],
    [Plain, "constructor() { super(); this.Version = 2 }", "did you mean version?"],
    [Durable, "applySince = 1", "did you mean appliesSince?"],
    [Durable, "appliedSince = 1", "did you mean appliesSince?"],
    [Durable, "migrat() {}", "did you mean migrate?"],
    [Durable, "migration = () => {}", "did you mean migrate?"],
    [Durable, "open() {}", "did you mean opened?"],
    [Durable, "onOpened() {}", "did you mean opened?"],
    [Plain, "applyEncode() {}", "did you mean applyEncoded?"],
    [Plain, "prepareQueries() {}", "did you mean prepareQuery?"],
    [Plain, "beginrestore() {}", "did you mean beginRestore?"],
    [Durable, "snapshot() {} apply({ op }) { this[op]() }", "snapshot is never called"],
  ])("get a warning: %o with %s", (Base, members, warning) => {
    expect(warningsOf(Base, members)).toEqual([expect.stringContaining(warning)]);
  });

  it.each([
    [Plain, "static version = 2; version = this.constructor.version"],
    [Plain, "versions = new Map(); session = 0; durable = false"],
    [Plain, "versions = 0; apply() { this.versions++ }"],
    [Plain, "migrate() {} restore() { this.migrate() }"],
    [Durable, "open() {} apply() { this.open() }"],
    [Durable, "open() {} apply({ op }) { this[op]() }"],
    [Durable, "migrated = false; static migrate() {} migrate() {}"],
    [Durable, "get migrated() { throw new Error('not opened') }"],
  ])("get no warning: %o with %s", (Base, members) => {
    expect(warningsOf(Base, members)).toEqual([]);
  });

  it.each([KeyValueMap, DurableKeyValueMap, EtcdMachine, ObjectStore])("get no warning: %o", (Machine) => {
    expect(replicaOf(new Machine()).warnings).toEqual([]);
  });

  it.each(["static version = 2", "verison = 2"])("refuse %s beside migrate, which would never run", (member) => {
    expect(() => warningsOf(Durable, `${member}; migrate() {}`)).toThrow("migrate would never run, since");
  });

  it.each([
    ["static durable = true", "has no method snapshot, restore; static durable has no effect"],
    ["isDurable = true", "isDurable has no effect; did you mean durable?"],
    ["durable() { return true }", "durable is [Function: durable]"],
    ["snapShot() {} restore() {}", "has no method snapshot; snapShot has no effect; did you mean snapshot?"],
    ["snapshot() {} static restore() {}", "has no method restore; static restore has no effect"],
  ])("explain a missing method: %s", async (members, message) => {
    expect(await factoryOf(classOf(Object, `apply() {} query() {} ${members}`), "m", undefined, [])).toThrow(message);
  });

  it.each([
    [Number.NaN, 0],
    [() => 3, 0],
    [2n, 2],
    [1.5, 1.5],
    ["1.2.0", "1.2.0"],
  ])("store the version %s as %s", (version, stored) => {
    for (const kind of [PLAIN, DURABLE]) expect(replicaOf({ ...kind, version }).replica.applied.version).toBe(stored);
  });

  it("may count in a field named version", () => {
    const machine = { ...PLAIN, version: 0, apply: () => ++machine.version };
    const { apply, replica } = replicaOf(machine);
    expect([apply(0).result, replica.version]).toEqual([1, 0]);
  });
});

describe("an error of the machine", () => {
  const throwing = (make) => ({
    ...PLAIN,
    apply() {
      throw make();
    },
  });
  const causeOf = ({ threw }) => machineThrew("propose", threw).cause;
  const fieldsOf = (make) => ({ ...causeOf(replicaOf(throwing(make)).apply(0)) });

  it("keeps its plain fields, and leaves out the others", () => {
    const plain = { code: "E_FUNDS", missing: 5n, at: new Date(1), ids: [{ id: null }], bytes: Uint8Array.of(1) };
    const others = { map: new Map(), call() {}, large: "x".repeat(70_000), inner: new Error("inner") };
    const make = () =>
      Object.defineProperty(Object.assign(new RangeError("no", { cause: "why" }), others, plain), "broken", {
        enumerable: true,
        get: () => JSON.parse("{"),
      });
    expect(fieldsOf(make)).toEqual({ name: "RangeError", cause: "why", ...plain });
  });

  it("keeps an inherited code, and the fields of an object that is no error", () => {
    class Refusal extends Error {
      get code() {
        return 409;
      }
    }
    expect(fieldsOf(() => new Refusal())).toEqual({ name: "Error", code: 409 });
    expect(fieldsOf(() => ({ code: "E_PLAIN" }))).toEqual({ name: "Error", code: "E_PLAIN" });
  });

  it("keeps the fields of that moment for a session's resend, also in a snapshot", () => {
    const held = ["a"];
    const first = replicaOf(throwing(() => Object.assign(new Error("no"), { code: "E_HELD", held })));
    const command = packSessionCommand({ session: 1, sequence: 1, acknowledged: 0, owner: 7 }, pack(0));
    first.applyEntry(EntryKind.sessionCommand, packOpenSession(7, 1_000));
    first.applyEntry(EntryKind.sessionCommand, command);
    held.push("b");
    const second = replicaOf(PLAIN);
    second.restore(first.snapshot());
    for (const { applyEntry } of [first, second]) {
      expect(causeOf(applyEntry(EntryKind.sessionCommand, command))).toMatchObject({ code: "E_HELD", held: ["a"] });
    }
  });

  it("is encoded as earlier versions do, with its fields after what they read", () => {
    const threw = { name: "Error", message: "no" };
    const outcomes = [threw, { ...threw, fields: pack({ code: 1 }) }].map((one) => ({ result: undefined, threw: one }));
    const [old, extended] = decode(encodeResults(outcomes)).throws;
    expect([old, extended.slice(0, 5)]).toEqual([
      [0, "Error", "no", undefined],
      [1, "Error", "no", undefined, undefined],
    ]);
  });
});
