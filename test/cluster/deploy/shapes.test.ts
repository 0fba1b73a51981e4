import { describe, expect, test } from "vitest";
import { admit } from "../../../src/cluster/deploy/admit.ts";
import { checksOf } from "../../../src/cluster/deploy/checks.ts";
import type { StoredVersions } from "../../../src/cluster/deploy/version-check.ts";
import { KeyValueMap } from "../../../src/cluster/kv/map/key-value.ts";
import { describeUnstoredState } from "../../../src/machine/state-field/unstored-state.ts";
import { simulateCluster } from "../../../src/tools/testing/index.ts";
import { durableShop, projectOf, shop } from "./kept/project.ts";
import { EDITS, type Source } from "./shape-edits.ts";

function machineOf(source: Source | string, more = "") {
  const { members, head = "", options } = typeof source === "string" ? { members: source } : source;
  const text = `${head}
    export default class Machine {
      ${members} ${more}
      apply(code) { const s = this.state; eval(code); }
      query(code) { const s = this.state; return eval(code); }
    }`;
  return { module: `data:text/javascript,${encodeURIComponent(text)}`, options };
}

/** The members that a refusal tells its reader to declare. */
function codeIn(message: string): string {
  const [, version, migrate] = /declare `(version = \d+)` and `(.*?)`/.exec(message) ?? [];
  return `${version}; ${migrate}`;
}

const refusalWith = (text: string) => ({ code: "ERR_MACHINE_MODULE", message: expect.stringContaining(text) });

describe("an edit", () => {
  const cases = EDITS.flatMap((edit) => [false, true].map((kill) => ({ ...edit, kill })));

  test.each(cases)(
    "$name, kill: $kill",
    async ({ kill, before, command, after, isHarmful, refusal, mended, expected }) => {
      await using cluster = await simulateCluster({ machine: machineOf(before), peers: 1 });
      await cluster.propose(command);
      const [query, answer] = expected;
      if (refusal === undefined) {
        expect(isHarmful).toBeUndefined();
        expect(await (await cluster.redeploy(machineOf(after), { kill })).query(query)).toEqual(answer);
        return;
      }
      const error = await cluster.redeploy(machineOf(after), { kill }).catch((thrown) => thrown);
      expect(error).toMatchObject(refusalWith(refusal));
      const previous = await cluster.redeploy(machineOf(before));
      const next = await previous.redeploy(mended ? machineOf(mended) : machineOf(after, codeIn(error.message)));
      expect(await next.query(query)).toEqual(answer);
    },
  );

  test("that adds or removes a key can be rolled back", async () => {
    const [one, two] = [machineOf("state = { a: 0 };"), machineOf("state = { a: 0, b: 0 };")];
    await using first = await simulateCluster({ machine: one, peers: 1 });
    let cluster = first;
    for (const machine of [two, one, two]) {
      await cluster.propose("s.a++");
      cluster = await cluster.redeploy(machine);
    }
    expect(await cluster.query("s")).toEqual({ a: 3, b: 0 });
  });

  test("that deletes an old migrate can be rolled back", async () => {
    const members = "version = 1; state = { a: 0 };";
    const [one, two] = [machineOf(members, "migrate() {}"), machineOf(members)];
    await using first = await simulateCluster({ machine: one, peers: 1 });
    let cluster = first;
    for (const machine of [two, one]) {
      await cluster.propose("s.a++");
      cluster = await cluster.redeploy(machine);
    }
    expect(await cluster.query("s.a")).toBe(2);
  });

  test("is not judged by the older snapshot of a peer", async () => {
    await using first = await simulateCluster({ machine: machineOf("state = { a: 0 };") });
    await first.propose("s.a = 5");
    const second = await first.redeploy(machineOf("state = { a: 0, b: 0 };"));
    await second.faults.isolate("p3");
    await second.session().propose("s.b = s.a");
    const third = await second.redeploy(machineOf("state = { b: 0 };"));
    await third.faults.heal();
    const { index: minIndex } = await third.session().propose("s.b++");
    const answers = third.peers.map((peer) => peer.query("s.b", { consistency: "local", minIndex }));
    expect(await Promise.all(answers)).toEqual([6, 6, 6]);
  });

  test("of a listed class counts if the cluster is given the machine's class", async () => {
    const shopOf = (Order: new () => object) =>
      class {
        static classes = { Order };
        state = [new Order()];
        apply() {}
      };
    await using cluster = await simulateCluster({ machine: shopOf(class {}), peers: 1 });
    await cluster.propose(0);
    class Order {
      points = 0;
    }
    await expect(cluster.redeploy(shopOf(Order))).rejects.toMatchObject(refusalWith("lacks the field points"));
  });
});

describe("the decision", () => {
  const machine = {
    version: 1,
    appliesSince: 0,
    inheritsVersion: false,
    canMigrate: false,
    isDurable: false,
    code: "new",
  };
  const objections = { toMigration: "clock", toShape: "rename" };
  const store = (index: number, more: Partial<StoredVersions> = {}): StoredVersions => ({
    name: `p${index}`,
    state: { index, version: 0, commandVersion: 0, commandCode: "old" },
    runs: [],
    catchesUp: true,
    ...more,
  });
  const logged = (code: string, lastCommand: number) => [
    { index: 51, mark: { version: 1, previous: 0, code }, lastCommand },
  ];
  const start =
    (...stores: StoredVersions[]) =>
    () =>
      admit({ machine, checks: checksOf(false) }, stores);

  test("heeds only the newest snapshot", () => {
    expect(start(store(40, { objections }), store(50))).not.toThrow();
    expect(start(store(40), store(50, { objections }))).toThrow("clock");
  });

  test("admits code that has accepted a command, in any log, but not one that has only started", () => {
    expect(start(store(50, { objections }), store(40, { runs: logged("new", 52) }))).not.toThrow();
    expect(start(store(50, { objections, runs: logged("new", 0) }))).toThrow("clock");
  });

  test("admits the migration of a version that has accepted a command, and still judges other code's shape", () => {
    expect(start(store(50, { objections, runs: logged("other", 52) }))).toThrow("rename");
  });
});

test("a field `state` that is not stored is found", () => {
  class Inheriting extends KeyValueMap {
    state = {};
  }
  class Overriding extends Inheriting {
    override snapshot() {
      return super.snapshot();
    }
  }
  const machines = [new Inheriting(), { durable: true, state: {} }, new Overriding(), { durable: true, state: "open" }];
  expect(machines.map((machine) => describeUnstoredState(machine) !== undefined)).toEqual([true, true, false, false]);
});

describe("on threads", () => {
  test("a rename is refused after a kill, and the previous release has all deposits", async () => {
    const project = projectOf({ "shop.mjs": shop(0) }, "shop.mjs", { peers: 3 });
    await project.crash();
    project.write({ "shop.mjs": shop(0).replaceAll("sum", "revenue") });
    await expect(project.start()).rejects.toMatchObject(refusalWith("has lost sum and gained revenue"));
    project.write({ "shop.mjs": shop(0) });
    expect(await project.deposit()).toBe(300);
  });

  test("migrate runs once, so it may add to a constant of its module", async () => {
    const project = projectOf({ "shop.mjs": shop(0) });
    await project.deposit();
    const migrate = "version = 1; migrate() { BASE.sum += this.state.sum; this.state = { ...BASE }; }";
    project.write({ "shop.mjs": shop(0, "const BASE = { sum: 0 };", migrate) });
    expect(await project.deposit()).toBe(200);
  });

  test("the undo of a query leaves no index that points into the former state", async () => {
    const source = `const indexes = new WeakMap();
      export default class Shop {
        state = { account: { sum: 0 } };
        apply(amount) { indexes.getOrInsert(this, this.state.account).sum += amount; }
        query() { return (this.state.cached = this.state.account.sum); }
      }`;
    const supervisor = await projectOf({ "shop.mjs": source }).start();
    for (const sum of [100, 200]) {
      await supervisor.propose(100);
      expect(await supervisor.query(null)).toBe(sum);
    }
  });

  test("no snapshot is taken while a helper changes the original of an instance with a codec", async () => {
    const source = `export default class Shop {
      static classes = [{ class: URL, encode: String, decode: (text) => new URL(text) }];
      constructor() { const url = new URL("http://shop/"); this.state = { url }; this.move = (to) => void (url.pathname = to); }
      apply(to) { this.move(to); }
    }`;
    const supervisor = await projectOf({ "shop.mjs": source }).start();
    await supervisor.propose("/cart");
    await expect(supervisor.snapshot()).rejects.toThrow("state.url has changed");
  });

  test("a durable machine with a field `state` is refused", async () => {
    const project = projectOf({ "shop.mjs": durableShop(0, "", "state = {};") });
    await expect(project.start()).rejects.toMatchObject(refusalWith("is not stored"));
  });
});
