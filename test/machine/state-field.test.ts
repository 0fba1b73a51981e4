import { describe, expect, it } from "vitest";
import { replaceClocks } from "../../src/machine/clock/replace-clocks.ts";
import { takeSnapshot } from "../../src/machine/contract/snapshots.ts";
import { factoryOf } from "../../src/machine/loading/load.ts";
import { beginMachineRestoration, restoreMachine } from "../../src/machine/state-field/restore.ts";
import { reviewSnapshot } from "../../src/machine/state-field/review.ts";
import type { StateMachine, StateMachineClass } from "../../src/machine/state-machine.ts";
import { simulateCluster } from "../../src/tools/testing/index.ts";

type Loaded = Required<StateMachine> & { state: unknown };
const AT = { index: 1, term: 1, time: 0 };

async function load(Class: unknown, options?: unknown): Promise<Loaded> {
  return (await factoryOf(Class as StateMachineClass, "m", options, []))() as Loaded;
}

/** A machine with this initial state. Its commands are functions, which get the instance. */
function machineOf(state: unknown, members: object = {}, classes: object = {}): Promise<Loaded> {
  return load(
    class {
      static classes = classes;
      state = state;
      constructor() {
        Object.assign(this, members);
      }
      apply(change: (machine: this) => unknown) {
        return change(this);
      }
    },
  );
}

/** Restores the snapshot of one machine into another, a byte at a time. */
function handOver(from: Loaded, to: Loaded, version = 0): unknown {
  const bytes = Buffer.concat([...takeSnapshot(from)]);
  restoreMachine(
    to,
    Array.from(bytes, (byte) => Uint8Array.of(byte)),
    version,
  );
  return to.state;
}

class Money {
  cents = 5;
}

describe("the snapshot", () => {
  it("keeps built-in kinds, listed classes, locks, shared objects and cycles", async () => {
    const classes = { Money, URL: { class: URL, encode: String, decode: (text: string) => new URL(text) } };
    const [from, to] = [await machineOf(null, {}, classes), await machineOf(null, {}, classes)];
    const shared = Object.freeze({ $: "é\n\ud800" });
    const map = new Map<unknown, unknown>([[shared, new Set([1n, -0, undefined])]]);
    const state = { shared, map: map.set("self", map), at: new Date(5), money: new Money(), url: new URL("a:b") };
    from.state = state;
    const restored = handOver(from, to) as typeof state;
    expect(restored).toStrictEqual(state);
    expect([restored.map.has(restored.shared), Object.isFrozen(restored.shared)]).toEqual([true, true]);
  });

  it("fails with the path of a value that cannot be stored", async () => {
    const machine = await machineOf({});
    machine.state = { lines: [new Money()] };
    expect(() => takeSnapshot(machine)).toThrow(/state\.lines\[0\]: an instance of Money .*static classes/);
    await expect(machineOf({ a: { run() {} } })).rejects.toMatchObject({
      code: "ERR_MACHINE_MODULE",
      message: expect.stringContaining("state.a.run"),
    });
  });
});

describe("a large state", () => {
  const accountsOf = () => new Map<number, object>(Array.from({ length: 50_000 }, (_, id) => [id, { id }]));

  it("pauses during the search for a value that cannot be stored", async () => {
    const machine = await machineOf({});
    machine.state = { accounts: accountsOf(), last: [[[() => {}]]] };
    const pieces = Iterator.from(takeSnapshot(machine));
    expect(pieces.next().value).toHaveLength(0);
    expect(() => pieces.toArray()).toThrow("state.last[0][0][0]: a function");
  });

  it("gets new keys, also within the entries of a Map", async () => {
    const from = await machineOf({ accounts: new Map([[7, { id: 7 }]]) });
    from.state = { accounts: accountsOf() };
    const to = await machineOf({ accounts: new Map([[7, { id: 7, limit: 5 }]]), total: 0 });
    restoreMachine(to, takeSnapshot(from), 0);
    expect(to.state).toEqual({ accounts: accountsOf().set(7, { id: 7, limit: 5 }), total: 0 });
  });
});

describe("a trial", () => {
  it.each([
    ["the same snapshot in other chunks", 1, 1],
    ["another snapshot", 2, 2],
  ])("is followed by %s", async (_, total, migrations) => {
    let count = 0;
    const machine = await machineOf({ total: 0 }, { version: 1, migrate: () => void count++ });
    const tried = await machineOf({ total: 1 });
    reviewSnapshot(machine, () => takeSnapshot(tried), 0);
    expect([handOver(await machineOf({ total }), machine), count]).toEqual([{ total }, migrations]);
  });
});

describe("the constructor's own state", () => {
  it("fails the snapshot once a helper has changed it", async () => {
    const original = { ledger: { balances: new Map() } };
    const machine = await machineOf(original);
    original.ledger.balances.set("ada", 5);
    expect(() => takeSnapshot(machine)).toThrow("state.ledger.balances has changed");
  });

  it("may be frozen later, or change as a part of the state", async () => {
    const original = { defaults: { limit: 1 } };
    const machine = await machineOf(original);
    Object.freeze(original);
    machine.state = { settings: original.defaults };
    original.defaults.limit++;
    expect(handOver(machine, await machineOf(null))).toEqual({ settings: { limit: 2 } });
  });
});

describe("a snapshot of flotilla 0.4.0", () => {
  const header = { version: 0, keys: [{ total: null, goods: 1 }, { 0: 2 }, { name: null }] };
  const text = `\xc1flotilla/state/1\n${JSON.stringify(header)}\n[{"total":5,"goods":[{"name":"lamp"}]}]`;
  const read = () => [Buffer.from(text, "latin1")];

  it("passes the rules that need more facts", async () => {
    const machine = await machineOf({ sum: 0, goods: new Map() }, { migrate() {} });
    expect(reviewSnapshot(machine, read, 0)).toEqual({ toMigration: undefined, toShape: undefined });
  });

  it("gives a replay the keys of items and the clock of that release, to which new code gets objections", async () => {
    function migrate(this: { state: { total: number } }) {
      this.state.total = Date.now();
    }
    replaceClocks();
    const machine = await machineOf({ total: 0, goods: [{ name: "pen", cents: 9 }] }, { version: 1, migrate });
    expect(reviewSnapshot(machine, read, 0)).toEqual({
      toMigration: expect.stringContaining("clock"),
      toShape: expect.stringContaining("cents"),
    });
    restoreMachine(machine, read(), 0);
    expect(machine.state).toEqual({ total: Date.UTC(2000, 0), goods: [{ name: "lamp", cents: 9 }] });
  });
});

describe("the other fields", () => {
  it.each(["this.count++", "this.added = 1", "this.version = 2", "'use strict'; this.config.list.push(1)"])(
    "cannot change, even in sloppy code: %s",
    async (code) => {
      const machine = await machineOf({}, { count: 0, version: 1, config: { list: [] } });
      const change = (self: object) => new Function(code).call(self);
      expect(() => machine.apply(change, AT)).toThrow("`state`");
      expect({ ...machine }).toEqual({ state: {}, count: 0, version: 1, config: { list: [] } });
    },
  );

  it.each([new Map(), new Date(), new Uint8Array(1), /a/g, new URL("a:b"), [].values(), new Proxy({}, {})])(
    "are refused if one cannot be frozen: %#",
    async (part) => {
      const options = { part };
      await expect(machineOf({}, { options })).rejects.toThrow(/this\.options\.part .*snapshot\(\)/);
      expect(Object.isFrozen(options)).toBe(false);
    },
  );

  it("are refused if one is a global object, which stays as it is", async () => {
    await expect(machineOf({}, { log: console })).rejects.toThrow(/this\.log .*console/);
    await expect(machineOf({}, { tools: { math: Math } })).rejects.toThrow(/this\.tools\.math .*Math/);
    expect([console, Math].some(Object.isFrozen)).toBe(false);
  });

  it("are refused if one is private, also in a base class", async () => {
    class Base {
      #count = 0;
      apply() {
        return this.#count++;
      }
    }
    await expect(
      load(
        class extends Base {
          state = 0;
        },
      ),
    ).rejects.toThrow("#count");
  });

  it("may be options, patterns and arrows, beside accessors and private methods", async () => {
    class Base {
      state = { total: 0 };
      get total() {
        return this.#read();
      }
      set total(total: number) {
        this.state = { total };
      }
      #read() {
        return this.state.total;
      }
    }
    class Derived extends Base {
      readonly options: { step: number };
      readonly pattern = /^a/;
      readonly self = this;
      constructor(options: { step: number }) {
        super();
        this.options = options;
      }
      apply = (text: string) => (this.total += this.pattern.test(text) ? this.options.step : 0);
    }
    const machine = await load(Derived, { step: 2 });
    expect(["a", "b", "a"].map((text) => machine.apply(text, AT))).toEqual([2, 2, 4]);
    expect(machine).toBeInstanceOf(Derived);
    expect(() => machine.query(0)).toThrow("no method query");
  });

  it("may share a constant with the initial state of every instance", async () => {
    const defaults = { limit: 1 };
    for (const _ of ["first", "second"]) {
      const machine = await machineOf({ defaults }, { defaults });
      expect(++(machine.state as { defaults: typeof defaults }).defaults.limit).toBe(2);
    }
  });

  it("stay as they are beside an own snapshot", async () => {
    const state = { run() {} };
    const machine = await machineOf(state, { cache: new Map(), query() {}, snapshot() {}, restore() {} });
    expect([machine.state === state, Object.isExtensible(machine)]).toEqual([true, true]);
  });
});

describe("a deploy", () => {
  it("fills in a new key once, and no deleted one", async () => {
    const old = await machineOf({ gone: 1, deep: { gone: 1 }, rows: new Map([[1, {}]]), list: [] });
    old.state = { deep: Object.freeze({}), rows: new Map([[1, {}]]), list: [], taken: 7 };
    const initial = {
      gone: 1,
      deep: { gone: 1, a: [2] },
      rows: new Map([
        [1, { b: 3 }],
        [2, {}],
      ]),
      list: [1],
      taken: 0,
      c: 4,
    };
    const next = await machineOf(initial);
    const filled = handOver(old, next) as Partial<typeof initial>;
    expect(filled).toEqual({ deep: { a: [2] }, rows: new Map([[1, { b: 3 }]]), list: [], taken: 7, c: 4 });
    expect(Object.isFrozen(filled.deep)).toBe(true);
    delete filled.c;
    expect(handOver(next, await machineOf(initial))).not.toHaveProperty("c");
  });

  it("fills in keys within cycles", async () => {
    const cyclic = (fields: object) => Object.assign(fields, { self: fields });
    expect(handOver(await machineOf(cyclic({})), await machineOf(cyclic({ a: 1 })))).toEqual(cyclic({ a: 1 }));
  });

  function migrate(this: { state: { from: number[] } }, from: number) {
    this.state.from.push(from);
  }

  it("migrates a lower version once, after the keys", async () => {
    const release = () => machineOf({ from: [] }, { version: 3, migrate });
    const next = await release();
    expect(handOver(await machineOf({}, { version: 1 }), next, 1)).toEqual({ from: [1] });
    expect(handOver(next, await release(), 3)).toEqual({ from: [1] });
  });

  const own = {
    query() {},
    snapshot: () => Buffer.from('{"from":[9]}'),
    restore(this: Loaded, chunks: Iterable<Uint8Array>) {
      this.state = JSON.parse(Buffer.concat([...chunks]).toString());
    },
  };

  it("reads an own snapshot with a lone restore, and is refused without it", async () => {
    const old = await machineOf({}, own);
    expect(handOver(old, await machineOf({}, { restore: own.restore, version: 1, migrate }))).toEqual({ from: [9, 0] });
    const without = await machineOf({});
    expect(() => handOver(old, without)).toThrow("Keep restore()");
  });

  it("gives `state` back to a machine that adds both methods, and is refused without the field", async () => {
    const old = await machineOf({ a: new Set([1]) });
    const gradual = await machineOf({ b: 1 }, { ...own, beginRestore: () => ({ add() {}, finish() {} }) });
    gradual.state = { used: true };
    expect(() => beginMachineRestoration(gradual).add(Buffer.concat([...takeSnapshot(old)]))).toThrow("`state`");
    expect(handOver(old, gradual)).toEqual({ a: new Set([1]), b: 1 });
    const without = await machineOf({}, own);
    Reflect.deleteProperty(without, "state");
    expect(() => handOver(old, without)).toThrow("no such field");
  });
});

describe("a cluster", () => {
  class Wallet {
    state = { total: 0 };
    apply(amount: number) {
      this.state.total += amount;
      return this.state.total;
    }
  }
  class CountingWallet {
    version = 1;
    appliesSince = 0;
    state = { total: 0, count: 0, migratedAt: -1 };
    apply(amount: number) {
      this.state.count++;
      this.state.total += amount;
      return this.state.total;
    }
    query() {
      return this.state;
    }
    migrate() {
      this.state.migratedAt = this.state.total;
    }
  }

  it.each([1, 2])("continues from one peer's state after %i kills", async (kills) => {
    await using cluster = await simulateCluster({ machine: Wallet, snapshotEvery: 0 });
    // One peer has no snapshot.
    for (const peer of cluster.peers.slice(1)) {
      await cluster.propose(1);
      await peer.snapshot();
    }
    expect((await cluster.propose(1)).result).toBe(3);
    let next = await cluster.redeploy(CountingWallet, { kill: true });
    if (kills > 1) next = await next.redeploy(CountingWallet, { kill: true });
    const { index: minIndex } = await next.session().propose(1);
    const states = await Promise.all(next.peers.map((peer) => peer.query(null, { consistency: "local", minIndex })));
    expect(states).toEqual(Array(3).fill({ total: 4, count: 2, migratedAt: 2 }));
  });
});
