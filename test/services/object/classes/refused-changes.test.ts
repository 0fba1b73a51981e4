import { transformSync } from "esbuild";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { RECORD_OPENED } from "../../../../src/services/object/store/protocol.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import type { Any } from "../migrations/deploy.ts";

// Changes of a class that cannot be right, and similar ones that are.

/** `run` calls a function on the instance, so that the class's source does not show what a call does. */
function classOf(members: string, options = {}): Any {
  const source = `var Class = class { edits = 0; ${members}
    edit() { return ++this.edits; }
    view() { return { ...this }; }
    run(code) { new Function("Line", code).call(this, this.constructor.classes?.Line); this.edits++; } }`;
  return new Function(`${transformSync(source, options).code}; return Class`)();
}

function start() {
  const cluster = new MemoryCluster();
  onTestFinished(() => cluster.store.stop());
  const open = async (members: string, options = {}, name = "Thing"): Promise<Any> =>
    Reflect.get(await cluster.openMany({ [name]: classOf(members) }, options), name);
  const deploy = async (members: string, options = {}): Promise<Any> => (await open(members, options)).get("1");
  /** Opens a class as format 17 did. */
  async function deployEarlier(members: string, name?: string): Promise<Any> {
    const propose = cluster.store.propose.bind(cluster.store);
    const earlier = vi
      .spyOn(cluster.store, "propose")
      .mockImplementation((command: Any) =>
        propose(
          command[0] === RECORD_OPENED ? [RECORD_OPENED, command[1].map((one: Any) => one.slice(0, 3))] : command,
        ),
      );
    return (await open(members, {}, name).finally(() => earlier.mockRestore())).get("1");
  }
  /** How many requests for stored rows a start makes. */
  async function scansOf(members: string): Promise<number> {
    const read = vi.spyOn(cluster.store, "read");
    await open(members);
    const { length } = read.mock.calls.filter(([query]: Any) => query.ask === "records");
    read.mockRestore();
    return length;
  }
  return { cluster, open, deploy, deployEarlier, scansOf };
}

const refusal = (message: RegExp) => ({ code: "ERR_MACHINE_MODULE", message: expect.stringMatching(message) });
const PADDING = "this.padding = 'x'.repeat(5000);";
/** The members that an error shows. */
const adviceOf = ({ message }: Error) => Array.from(message.matchAll(/`(.*?)`/gs), ([, code]) => `${code};`).join("");

describe("a key that is added to a record", () => {
  test.each([
    ["{ views: 0 }", "{ views: 0, likes: 0 }"],
    ["{}", "{ tags: [] }"],
    ["{ day: { views: 0 } }", "{ day: { views: 0, note: null } }"],
    ["Object.freeze({ views: 0 })", "Object.freeze({ views: 0, likes: 0 })"],
    ["{}", "{ seen: new Map([[1, 2]]), since: new Date(5), deep: { a: { b: { c: [1] } } } }"],
  ])("is refused with a migration that works: %s to %s", async (before, after) => {
    const { cluster, deploy } = start();
    await (await deploy(`stats = ${before};`)).run(PADDING);
    const { logBytes } = cluster;
    const error = await deploy(`stats = ${after};`).catch((thrown) => thrown);
    expect(error).toMatchObject(refusal(/Thing has gained stats\./));
    expect(cluster.logBytes).toBe(logBytes);
    const { stats } = await (await deploy(`stats = ${after}; ${adviceOf(error)}`)).view();
    expect(stats).toMatchObject(new Function(`return ${after}`)());
  });

  test("is refused by replicate", async () => {
    const { cluster } = start();
    await cluster.open(classOf("stats = { views: 0 };"));
    await expect(cluster.open(classOf("stats = { views: 0, likes: 0 };"))).rejects.toThrow("stats.likes");
    const raised = (step: string) =>
      classOf(`static version = 1; stats = { views: 0, likes: 0 }; migrate() { ${step} }`);
    await expect(cluster.open(raised(""))).rejects.toThrow("stats.likes");
    const { object }: Any = await cluster.open(raised("this.stats.likes = 3;"));
    expect(await object.view()).toMatchObject({ stats: { likes: 3 } });
  });

  test("gets a value of its own in each object from the advice, which skips an object without the record", async () => {
    const { open } = start();
    const before = await open("stats = { day: {} };");
    for (const id of "12") await before.get(id).edit();
    await before.get("3").run("this.stats = null");
    const members = "stats = { day: { token: crypto.randomUUID() } };";
    const after = await open(members + adviceOf(await open(members).catch((error) => error)));
    const [one, two, three] = await Promise.all(Array.from("123", (id) => after.get(id).view()));
    expect([one.stats.day.token.length, three.stats]).toEqual([36, null]);
    expect(one.stats.day.token).not.toBe(two.stats.day.token);
  });

  test.each([
    "constructor(id) { this.stats = { owner: id }; }",
    "constructor(id) { const [name] = [id]; this.stats = { owner: name }; }",
    "stats = { owner: null }; constructor(id) { this.stats.owner = id; }",
    "stats = Object.fromEntries([['owner', 'sample']]);",
  ])("stays refused until the user has written a value that the advice cannot know: %s", async (members) => {
    const { deploy } = start();
    await (await deploy("stats = {};")).edit();
    const error = await deploy(members).catch((thrown) => thrown);
    expect(error).toMatchObject(refusal(/\{ \/\* set this\.stats\.owner as the constructor does \*\/ \}/));
    await expect(deploy(members + adviceOf(error))).rejects.toThrow("migrate() leaves one without");
  });

  test.each([
    ["", "stats = { hits: 0 };"],
    ["", "constructor() { this.stats = Object.seal({ hits: 0 }); }"],
    ["static version = 1;", "stats = { hits: 0 };"],
  ])("is refused in place of another, and the advice keeps the value: %s %s", async (version, members) => {
    const { deploy } = start();
    await (await deploy("stats = { views: 0 };")).run("this.stats.views = 7");
    const error = await deploy(version + members).catch((thrown) => thrown);
    expect(error).toMatchObject(refusal(/gained stats\.hits and lost stats\.views/));
    expect(await (await deploy(version + members + adviceOf(error))).view()).toMatchObject({ stats: { hits: 7 } });
  });

  test("accepts the rollback of a rename that no object has opposed", async () => {
    const { deploy } = start();
    await deploy("stats = { views: 0 };");
    await (await deploy("stats = { hits: 0 };")).edit();
    await (await deploy("stats = { views: 0 };")).run("this.stats = { views: 1 }");
    expect(await (await deploy("stats = { hits: 0 };")).edit()).toBe(3);
  });

  test.each(["", PADDING])("is judged after the migration of a release that raises its version %#", async (padding) => {
    const { cluster, deploy, scansOf } = start();
    await (await deploy("stats = { views: 0 };")).run(padding);
    const raised = (step: string) => `static version = 1; stats = { hits: 0, likes: 0 }; migrate() { ${step} }`;
    const rename = "this.stats = { hits: this.stats.views };";
    const { logBytes } = cluster;
    await expect(deploy(raised(""))).rejects.toMatchObject(
      refusal(/gained stats\.hits, stats\.likes and.*from < 1.*hits to its stored value/),
    );
    await expect(deploy(raised("this.stats = { likes: 1 };"))).rejects.toMatchObject(refusal(/gained stats\.hits and/));
    await expect(deploy(raised(rename))).rejects.toMatchObject(refusal(/gained stats\.likes and.*likes \?\?= 0;/));
    expect(cluster.logBytes).toBe(logBytes);
    expect(await (await deploy("stats = { views: 0 };")).edit()).toBe(2);
    const right = raised(`${rename} this.stats.likes = 3;`);
    expect(await (await deploy(right)).view()).toMatchObject({ edits: 2, stats: { hits: 0, likes: 3 } });
    expect(await scansOf(`${right} more() {}`)).toBe(0);
  });

  test("is judged in the objects of every older version, however many", async () => {
    const { open } = start();
    const release = (version: number, keys: string, steps: string) =>
      open(`static version = ${version}; stats = { ${keys} }; migrate(from) { ${steps} }`);
    await (await open("stats = { views: 0 };")).get("oldest").edit();
    const first = "if (from < 1) this.stats.likes = 0;";
    const things = await release(1, "views: 0, likes: 0", first);
    await Promise.all(Array.from({ length: 300 }, (_, id) => things.get(String(id)).edit()));
    const [keys, second] = ["views: 0, likes: 0, shares: 0", "this.stats.shares = 0;"];
    await expect(release(2, keys, `${first} if (from === 1) ${second}`)).rejects.toThrow("gained stats.shares under");
    await expect(release(2, keys, `${first} if (from === 0) ${second}`)).rejects.toThrow("gained stats.shares under");
    await expect(release(2, keys, second)).rejects.toThrow("gained stats.likes under");
    const { stats } = await (await release(2, keys, first + second)).get("oldest").view();
    expect(stats).toEqual({ views: 0, likes: 0, shares: 0 });
  });

  test("leaves an object whose migration throws to its calls", async () => {
    const { deploy } = start();
    await (await deploy("stats = { views: 0 };")).edit();
    const raised = "static version = 1; stats = { views: 0, likes: 0 };";
    await expect((await deploy(`${raised} migrate() { throw new Error("no"); }`)).edit()).rejects.toThrow("migrate()");
    expect(await (await deploy(`${raised} migrate() { this.stats.likes = 0; } more() {}`)).edit()).toBe(2);
  });

  test.each([
    [
      "a record that a method has replaced",
      "{ kind: 1, tries: 0 }",
      "this.value = { kind: 2 }",
      "{ kind: 1, tries: 0 }",
    ],
    ["a key that all objects have", "{ views: 0 }", "this.value.likes = 1", "{ views: 0, likes: 0 }"],
    ["a key without a value", "{ views: 0 }", "", "{ views: 0, note: undefined }"],
    ["a record in place of null", "null", "", "{ views: 0 }"],
    ["a date as the key", "{ '2027-01-01': 0 }", "", "{ '2027-01-02': 0 }"],
    ["a weekday as the key", "{ total: 0, [String('monday')]: 0 }", "", "{ total: 0, [String('tuesday')]: 0 }"],
    ["a key that a condition selects", "{ monday: 0 }", "", "Date.now() < 0 ? { monday: 0 } : { tuesday: 0 }"],
    ["a key of a state that no object is in", "{ tries: 0 }", "this.value = { result: 1 }", "{ tries: 0, limit: 3 }"],
    ["a setting that was undefined", "{ host: undefined }", "", "{ host: 'a' }"],
    ["a random key", "{ ['k' + Math.random().toString(36).slice(2)]: 0 }", "", undefined],
    ["another element", "[{ days: 1 }]", "", "[{ weeks: 1 }, { days: 1 }]"],
    ["a cycle", "((one) => Object.assign(one, { self: one, all: [one, one] }))({})", "", undefined],
  ])("accepts %s", async (_, before, code, after = before) => {
    const { deploy } = start();
    await (await deploy(`value = ${before};`)).run(code);
    expect(await (await deploy(`value = ${after}; other = 0;`)).edit()).toBe(2);
  });

  test("accepts a rollback, and objects whose class was not recorded", async () => {
    const { open, deploy, deployEarlier } = start();
    await (await deployEarlier("stats = { views: 0, likes: 0 };")).run("this.stats = { views: 1 }");
    await (await open("stats = { views: 0, likes: 0 };")).get("2").edit();
    for (const keys of ["views: 0, likes: 0", "views: 0", "views: 0, likes: 0"]) await deploy(`stats = { ${keys} };`);
    await expect(deploy("stats = { views: 0, likes: 0, shares: 0 };")).rejects.toThrow("stats.shares");
  });
});

const listing = (members: string, rest = "") => `static classes = { Line: class { ${members} } }; line = null; ${rest}`;

describe("a class whose stored objects cannot be loaded", () => {
  test.each([
    [listing("price = 1; note = '';", "total = 0;"), /Thing '2' cannot be loaded.*Line lacks the field note.*optional/],
    [listing("get price() { return 1; }", "total = 0;"), /Line\.price hides the getter/],
    [listing("price() {}", "total = 0;"), /Line\.price hides the method/],
    [listing("price = 1;", "get total() { return 1; }"), /total hides the getter/],
    [listing("price = 1;", "total = 0; static version = 1;"), /version 0, but this is version 1.*migrate/],
  ])("is refused: %s", async (members, message) => {
    for (const padding of ["", PADDING]) {
      const { open } = start();
      const things = await open(listing("price = 1;", "total = 0;"));
      await things.get("1").edit();
      await things.get("2").run(`this.line = new Map([[1, new Line()]]); ${padding}`);
      for (const _ of "12") await expect(open(members)).rejects.toMatchObject(refusal(message));
      expect(await (await open(members, { readOnly: true })).exists("2")).toBe(true);
    }
  });

  test("is accepted if no object has such an instance, and its objects are read only for a new demand", async () => {
    const { deploy, scansOf } = start();
    await (await deploy(listing("price = 1;"))).edit();
    expect(await scansOf(listing("price = 1; note = '';"))).toBeGreaterThan(0);
    expect(await scansOf(listing("price = 1; note = ''; text() {}", "added = 0; more() {}"))).toBe(0);
    expect(await scansOf(listing("price = 1; tax = 0;", "static version = 1; migrate() {}"))).toBe(0);
  });

  test("names the way out for an instance that an earlier format has stored without a field", async () => {
    const { deploy, deployEarlier } = start();
    const lenient = "static classes = { Line: { class: class { price = 1; }, optional: ['price'] } }; line = null;";
    await (await deployEarlier(lenient)).run("this.line = new Line.class(); delete this.line.price");
    await expect(deploy(listing("price = 1;"))).rejects.toThrow('optional: ["price"]');
    expect(await (await deploy(lenient)).edit()).toBe(2);
  });
});

describe("unchanged code cannot store what it would not load", () => {
  test.each([
    ["delete this.line.price", /lacks the field price.*optional: \["price"\]/],
    ["this.line = [Object.create(Line.prototype)]", /lacks the field price/],
    ["this.line.text = 'a'", /field text hides the method/],
  ])("%s", async (code, message) => {
    for (const padding of ["", PADDING]) {
      const { deploy } = start();
      const members = listing("price = 1; text() {}");
      const thing = await deploy(members);
      await thing.run(`this.line = new Line(); ${padding}`);
      await expect(thing.run(code)).rejects.toThrow(message);
      await thing.run("delete this.line.price; this.line.price = 2");
      expect(await (await deploy(members)).view()).toMatchObject({ edits: 2, line: { price: 2 } });
    }
  });

  test("nor can a migration or an initial value", async () => {
    const { deploy } = start();
    await (await deploy(listing("price = 1;"))).run("this.line = new Line()");
    const migrating = "static version = 1; migrate() { Reflect.deleteProperty(this.line, 'price'); }";
    for (const rest of ["other = Object.create(this.constructor.classes.Line.prototype);", migrating])
      await expect((await deploy(listing("price = 1;", rest))).view()).rejects.toThrow("lacks the field price");
    expect(await (await deploy(listing("price = 1;"))).edit()).toBe(2);
  });
});

describe("a class under a new name", () => {
  const ALONE = { isAlone: true };

  test("is refused by the sole owner, until both have been opened together", async () => {
    const { cluster, open } = start();
    await (await open("count = 0;", {}, "Account0")).get("1").edit();
    await (await open("other = 0;", {}, "Account")).get("1").edit();
    await expect(open("count = 0;", ALONE, "Wallet")).rejects.toMatchObject(refusal(/open\(\{ Account0: Wallet \}\)/));
    await cluster.openMany({ Account0: classOf("count = 0;"), Wallet: classOf("count = 0;") });
    expect(await (await open("count = 0;", ALONE, "Wallet")).get("1").edit()).toBe(1);
  });

  test.each([
    ["in a shared store", "count = 0;", {}],
    ["in a read-only process", "count = 0;", { ...ALONE, readOnly: true }],
    ["with other fields", "total = 0;", ALONE],
    ["with a further method", "count = 0; add() {}", ALONE],
    ["if the equal one has no objects", "unused = 0;", ALONE],
    ["if the methods of the other one are unknown", "earlier = 0;", ALONE],
  ])("is accepted %s", async (_, members, options) => {
    const { open, deployEarlier } = start();
    await open("unused = 0;", {}, "Unused");
    await (await deployEarlier("earlier = 0;", "Earlier")).edit();
    await (await open("count = 0;", {}, "Account")).get("1").edit();
    expect(await (await open(members, options, "Wallet")).exists("1")).toBe(false);
  });
});

describe("a path that leads to a getter of a listed class", () => {
  const PRICED = "cents = 1; get value() { return this.cents; }";
  const INDEXED = "static indexes = { by: ['line.value'] };";
  const INITIAL = "constructor() { this.line = new this.constructor.classes.Line(); }";
  const GETTER = /'line\.value'.*value is a getter of Line.*\(cents\)/;

  test("is refused in an index, as soon as the sample, a call or a stored object shows it", async () => {
    const { deploy } = start();
    await expect(deploy(listing(PRICED, INDEXED + INITIAL))).rejects.toMatchObject(refusal(GETTER));
    const indexed = await deploy(listing(PRICED, INDEXED));
    await expect(indexed.run("this.line = new Line()")).rejects.toMatchObject(refusal(GETTER));
    expect(await indexed.view()).toEqual({ edits: 0, line: null });
    await (await deploy(listing(PRICED))).run("this.line = new Line()");
    await expect(deploy(listing(PRICED, INDEXED))).rejects.toMatchObject(refusal(GETTER));
  });

  test("is refused in a sum and in a filter, if the sample shows it", async () => {
    const things = await start().open(listing(PRICED, `static indexes = { all: ['edits'] }; ${INITIAL}`));
    await things.get("1").edit();
    await expect(things.sum("all", "line.value")).rejects.toThrow(GETTER);
    await expect(things.count("all", { filter: { "line.value": 1 } })).rejects.toThrow(GETTER);
    expect(await things.sum("all", "line.cents")).toBe(1);
  });

  test("is not mistaken for the key of a record", async () => {
    const things = await start().open(listing(PRICED, INDEXED));
    await things.get("1").run("this.line = { value: 5 }; this.other = new Line()");
    expect(await things.sum("by", "line.value")).toBe(5);
  });
});

describe.each([false, true])("a destructured `old` in an object that skips a version (minified: %s)", (minify) => {
  async function migrated(code: string, version = 2) {
    const { cluster, deploy } = start();
    await (await deploy("total = 10;")).edit();
    const members = `static version = ${version}; total = 0; tax = 0; toCents() { this.total *= 100; } migrate${code}`;
    const app: Any = await cluster.openMany({ Thing: classOf(members, { minify }) });
    return app.Thing.get("1").view();
  }

  test.each([
    "(from, { total }) { if (from < 1) this.total = total * 100; if (from < 2) this.tax = total / 5; }",
    "(from, { total: sum = 0 } = {}) { if (from < 1) this.toCents(); if (from < 2) this.tax = sum / 5; }",
    "(from, old) { const { total } = old; if (from < 1) this.total *= 100; this.tax = total / 5; }",
    "(from, { total }) { switch (from) { case 0: this.total = total * 100; case 1: this.tax = total / 5; } }",
  ])("is refused: %s", async (code) => {
    await expect(migrated(code)).rejects.toThrow(/destructures total.*this\.total/);
    expect(await migrated(code, 1)).toMatchObject({ total: 1000 });
  });

  test.each([
    ["(from, { total }) { if (from < 1) this.total = total * 100; if (from < 2) this.tax = this.total / 5; }", 200],
    ["(from, { total }) { if (from < 1) this.tax = 1; if (from < 2) { this.total = 0; this.tax += total; } }", 11],
    ["(from, { total }) { if (from < 1) this.tax = total; if (from < 2) this.tax += total; }", 20],
    ["(from, { total }) { this.total = total * 100; this.tax = total; }", 10],
    ["(from, old) { if (from < 1) this.tax = 1; const { total } = old; this.total = 0; this.tax += total; }", 11],
  ])("is accepted: %s", async (code, tax) => {
    expect(await migrated(code)).toMatchObject({ tax });
  });
});

describe("an initial value of an absent object that a call has read", () => {
  const READ = "static indexes = { all: ['edits'] }; read() { return this.value; } count() { return this.edits; }";

  test.each([
    ["crypto.randomUUID()", ""],
    ["crypto.randomUUID()", "static reads = ['read', 'count'];"],
    ["Math.random() < 0.5", ""],
    ["Date.now() + '-' + ++this.constructor.next + '-' + crypto.randomUUID()", "static next = 0;"],
    ["{ at: new Date(), bytes: crypto.getRandomValues(new Uint8Array(4)) }", ""],
  ])("stays if it was drawn: %s %s", async (value, reads) => {
    const { open } = start();
    const things = await open(`value = ${value}; ${READ} ${reads}`);
    await things.get("1").count();
    expect(await things.exists("1")).toBe(false);
    const [first, second] = await Promise.all([things.get("1").read(), things.get("1").read()]);
    expect([second, (await things.fields("1")).value]).toEqual([first, first]);
    expect(await things.count("all")).toBe(1);
  });

  test("stays if a read arrives while a commit is in flight", async () => {
    const { cluster, open } = start();
    const things = await open(`value = crypto.randomUUID(); ${READ} static reads = ['read', 'count'];`);
    await things.get("1").count();
    const { held, release } = cluster.holdNext();
    const writing = things.get("2").edit();
    await held;
    const reading = things.get("1").read();
    await new Promise(setImmediate);
    release();
    await writing;
    expect(await reading).toBe((await things.fields("1")).value);
  });

  test.each([
    "new Date()",
    "Date.now()",
    "performance.now()",
    "new Date().toISOString()",
    "NaN",
    "{ list: [] }",
    "++this.constructor.next",
    "10 - this.constructor.next++",
    "'order-' + ++this.constructor.next",
    "{ number: ++this.constructor.next / 4, left: 100 - this.constructor.next }",
    "new Date(59_990 + this.constructor.next++).toISOString()",
  ])("creates nothing if it is %s", async (value) => {
    const things = await start().open(`static next = 0; value = ${value}; ${READ}`);
    await things.get("1").read();
    expect(await things.exists("1")).toBe(false);
  });

  test("keeps its plain fields in a method of `reads`", async () => {
    const read = "static reads = ['read']; read() { return Object.getOwnPropertyDescriptor(this, 'edits').value; }";
    expect(await (await start().deploy(read)).read()).toBe(0);
  });

  test("is still answered in a read-only process", async () => {
    const { open } = start();
    const members = `value = crypto.randomUUID(); ${READ}`;
    await open(members);
    expect(await (await open(members, { readOnly: true })).get("1").read()).toHaveLength(36);
  });
});
