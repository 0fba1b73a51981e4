import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, it } from "vitest";
import { Replica } from "../../src/cluster/replica/replica.ts";
import { pack, valueOfResult } from "../../src/machine/codec/codec.ts";
import { factoryOf } from "../../src/machine/loading/load.ts";
import type { StoringMachine } from "../../src/machine/state-field/checkpoint.ts";
import { QueryGuard } from "../../src/machine/state-field/query-guard.ts";
import type { StateMachineClass } from "../../src/machine/state-machine.ts";
import { simulate, simulateCluster, spawnCluster } from "../../src/tools/testing/index.ts";
import { PATIENT, temporaryFolder } from "../actors/fixtures/cluster.ts";

class Tally {
  #count: number;
  constructor(count: number) {
    this.#count = count;
  }
  add(by = 1): number {
    this.#count += by;
    return this.#count;
  }
}

class Basket {
  sum: number | null = null;
}

const TALLY = { class: Tally, encode: (tally: Tally) => tally.add(0), decode: (count: number) => new Tally(count) };

function initialState() {
  const ada: { name: string; secret?: string } = { name: "ada", secret: "x" };
  return {
    bids: [1, 3, 2],
    ada,
    byName: new Map<string, object>([
      ["ada", ada],
      ["bob", {}],
    ]),
    scores: new Map([[ada, 1]]),
    event: Object.freeze({ by: ada }),
    tags: new Set(["a"]),
    due: new Date(0),
    bits: new Uint8Array(2),
    ids: new Tally(0),
    basket: new Basket(),
  };
}

type State = ReturnType<typeof initialState>;
type Query = (state: State, machine: { state: State }) => unknown;

/** A replica whose machine answers every query with `query`. */
async function replicaOf(query: Query, tally = TALLY) {
  class Shop {
    static classes = { Tally: tally, Basket };
    state = initialState();
    apply() {}
    query() {
      return query(this.state, this);
    }
  }
  const construct = await factoryOf(Shop as StateMachineClass, "shop", undefined, []);
  let latest: StoringMachine & { state: State };
  const create = () => (latest = construct() as typeof latest);
  const machine = create();
  const warnings: string[] = [];
  const calls = { enter() {}, leave() {} };
  const replica = new Replica("p1", machine, calls, ({ message }) => warnings.push(message), undefined, create);
  const ask = () => {
    const { result, threw } = replica.answer(pack(null), true) as { result: unknown; threw?: Error };
    return threw?.message ?? valueOfResult(result);
  };
  const snapshot = () => Buffer.concat([...replica.freeze().pieces]).toString();
  return { machine, warnings, ask, snapshot, stateNow: () => latest.state };
}

describe("a peer", () => {
  it.each<[string, Query]>([
    ["state.bids[1]", ({ bids }) => bids.sort()],
    ["state.bids[2]", ({ bids }) => bids.pop()],
    ["state.bids[3]", ({ bids }) => bids.push(...new Array(5_000).fill(0))],
    ["state.byName.get('eve')", ({ byName }) => byName.getOrInsert("eve", {})],
    ["the order of state.byName", ({ byName, ada }) => byName.delete("ada") && byName.set("ada", ada).size],
    ["state.ada.secret", ({ ada }) => delete ada.secret],
    ["state.cache", (state) => Reflect.set(state, "cache", 1)],
    ["state.ada", ({ ada }) => Object.freeze(ada)],
    ["state.tags[1]", ({ tags }) => tags.add("b").size],
    ["state.due", ({ due }) => due.setUTCDate(8)],
    ["state.bits", ({ bits }) => bits.fill(1).length],
    ["state.ids", ({ ids }) => ids.add()],
    ["state.basket.sum", ({ basket }) => (basket.sum ??= 5)],
    ["state.bids[0]", ({ bids }) => bids.reverse() && JSON.parse("{")],
    ["state, which can no longer be stored (state.ada.run", ({ ada }) => Reflect.set(ada, "run", () => {})],
  ])("undoes a change of %s, and warns once", async (path, query) => {
    const { stateNow, warnings, ask, snapshot } = await replicaOf(query);
    const before = snapshot();
    expect(ask()).toEqual(ask());
    expect(snapshot()).toBe(before);
    expect(warnings).toEqual([expect.stringContaining(`changed ${path}${path.includes("stored") ? ":" : ". This"}`)]);
    const { ada, byName, scores, event } = stateNow();
    expect([byName.get("ada") === ada, scores.has(ada), event.by === ada]).toEqual([true, true, true]);
    expect([Object.isFrozen(event), Object.isFrozen(ada)]).toEqual([true, false]);
  });

  it("answers with what the query saw before the undo", async () => {
    expect((await replicaOf(({ bids }) => bids.sort())).ask()).toEqual([1, 2, 3]);
  });

  it.each<[string, Query]>([
    ["reads", ({ bids }) => bids.toSorted()],
    ["undoes its own change", ({ bids }) => bids.push(9) && bids.pop()],
    ["assigns an equal copy", (state) => Object.assign(state, { bids: [...state.bids] }).bids],
  ])("leaves alone a query that %s", async (_, query) => {
    const { machine, warnings, ask } = await replicaOf(query);
    const { state } = machine;
    ask();
    expect(machine.state).toBe(state);
    expect(warnings).toEqual([]);
  });

  it("leaves alone a state that cannot be stored, or whose encoding varies", async () => {
    let encodings = 0;
    // Each snapshot encodes twice, and refuses a codec whose two results differ.
    const varying = await replicaOf(() => 1, { ...TALLY, encode: () => Math.floor(encodings++ / 2) });
    const unstorable = await replicaOf(({ bids }) => bids.pop());
    Reflect.set(unstorable.machine.state, "run", () => {});
    for (const { machine, warnings, ask } of [varying, unstorable]) {
      const { state } = machine;
      encodings = 0;
      ask();
      expect(machine.state).toBe(state);
      expect(warnings).toEqual([]);
    }
  });

  it("stops checking a state that has grown, until a snapshot shows that it has shrunk", async () => {
    const { machine, ask, snapshot } = await replicaOf(({ bids }) => bids.push(0));
    machine.state.bids = new Array(2_000).fill(0);
    expect([ask(), ask()]).toEqual([2_001, 2_002]);
    machine.state.bids = [];
    snapshot();
    expect([ask(), ask()]).toEqual([1, 1]);
  });

  it("spends at most 2 % of its time on checks, and goes on checking", async () => {
    let now = 0;
    let spent = 0;
    const encode = () => {
      now += 0.5;
      spent += 0.5;
      return 0;
    };
    const { machine } = await replicaOf(() => 1, { ...TALLY, encode });
    const guard = new QueryGuard(expect.unreachable as () => void, () => now);
    const askFor = (ms: number) => {
      spent = 0;
      for (const end = now + ms; now < end;) guard.run(machine, () => now++, expect.unreachable as () => void);
      return spent / ms;
    };
    askFor(1_000);
    const share = askFor(20_000);
    expect(share).toBeGreaterThan(0.01);
    expect(share).toBeLessThan(0.02);
  });
});

describe("the test tools", () => {
  const SORTS = "apply(bid) { return this.state.bids.push(bid); } query() { return this.state.bids.sort()[0]; }";
  const FAILURE = /has changed state\.bids\[\d+\].*toSorted\(\).*WeakMap/s;

  function moduleOf(members: string, workload = "query: () => 'best'"): URL {
    const file = join(temporaryFolder(), "shop.mjs");
    const simulation = `{ command: (random) => Math.floor(random() * 10), ${workload} }`;
    const source = `export default class Shop { state = { bids: [] }; ${members} }`;
    writeFileSync(file, `${source}\nexport const simulation = ${simulation};`);
    return pathToFileURL(file);
  }

  const options = { seeds: [1, 2], forMs: 1_000, threads: 0, shrink: false } as const;

  it.each([true, false])("simulate fails on a query that sorts, with solo: %s", async (solo) => {
    await expect(simulate({ ...options, machine: moduleOf(SORTS), solo })).rejects.toThrow(FAILURE);
  });

  it("simulate fails on such a query of the invariant", async () => {
    const machine = moduleOf(SORTS, "invariant: (shop) => void shop.query('best')");
    await expect(simulate({ ...options, machine, solo: true })).rejects.toThrow(FAILURE);
  });

  it.each([
    ["simulateCluster", simulateCluster],
    ["spawnCluster", spawnCluster],
  ] as const)("%s fails on a query that sorts", async (_, start) => {
    const logger = { debug() {}, info() {}, warn() {}, error() {} };
    const cluster = await (start as typeof spawnCluster)({ machine: moduleOf(SORTS), peers: 1, logger });
    for (const bid of [2, 1]) await cluster.propose(bid, PATIENT);
    // A simulated cluster rejects this call already.
    await cluster.query("best", PATIENT).catch(() => {});
    await expect(cluster.stop()).rejects.toThrow(FAILURE);
  });

  it("simulateCluster finds the order that an unchecked query has left", async () => {
    class Large {
      state = { bids: [] as number[], padding: "x".repeat(300_000) };
      apply(bid: number) {
        return this.state.bids.push(bid);
      }
      query() {
        return this.state.bids.sort()[0];
      }
    }
    const cluster = await simulateCluster({ machine: Large, seed: 1 });
    // This check uses up the allowance.
    await cluster.query(undefined as never);
    for (const bid of [2, 1]) await cluster.propose(bid);
    await cluster.query(undefined as never);
    await expect(cluster.stop()).rejects.toThrow(/states differ.*state\.bids\[0\].*an earlier query/s);
  });

  it("simulate warns of a command that throws after a change, and of no other", async () => {
    const refuse = "if (bid === 0) throw new Error('too low');";
    const run = async (body: string) => {
      const machine = moduleOf(`apply(bid) { ${body} return bid; } query() { return this.state.bids.length; }`);
      return (await simulate({ ...options, machine, solo: true })).warnings;
    };
    expect(await run(`${refuse} this.state.bids.push(bid);`)).toEqual([]);
    expect(await run(`this.state.bids.push(bid); ${refuse}`)).toEqual([
      expect.stringMatching(/^the command 0 changed state\.bids\[\d+\], and then threw .*too low\n.*Check first/),
    ]);
  });
});
