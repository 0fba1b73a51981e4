import { describe, expect, onTestFinished, test, vi } from "vitest";
import { idOf, open, replicate, schedule } from "../../../../src/index.ts";
import type { Replicable } from "../../../../src/services/object/classes/types.ts";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";
import { all } from "../fixtures/classes.ts";

function recorder() {
  const warnings: string[] = [];
  const ignore = () => {};
  const warn = (message: string) => void warnings.push(message);
  return { warnings, logger: { debug: ignore, info: ignore, warn, error: warn } };
}

/** Why a class is refused; otherwise its warnings, after its method `run`, if it has one, was called on two objects. */
async function warningsOf(Class: Replicable, paths: readonly string[] = []): Promise<string[]> {
  const { warnings, logger } = recorder();
  class Thing extends (Class as new () => { run?(): void }) {}
  if (paths.length > 0) Object.assign(Thing, { indexes: { by: paths } });
  const opened = await openInMemory({ Thing }, { logger }).catch((error: Error) => `refused: ${error.message}`);
  if (typeof opened === "string") return [opened];
  await using app = opened;
  for (const id of "ab") await (app.Thing.get(id) as { run?(): Promise<void> }).run?.();
  return warnings;
}

/** A class exactly as it is written, without the changes of a compiler. */
const evaluate = (source: string): Replicable => new Function(`return ${source}`)();

class Money {
  cents = 0;
  get euros(): number {
    return this.cents / 100;
  }
}

class Shop {
  static classes = { Money };
  email = "ada@example.org";
  address = { city: "Oslo", line1: "" };
  items = [{ sku: "bolt" }];
  stock = new Map([["bolt", 1]]);
  opened = new Date(0);
  price = new Money();
  payment: { id: string } | null = null;
  runs = 0;
  declare title?: string;
  get total(): number {
    return this.runs;
  }
  run(): void {
    this.runs += idOf(this).length;
  }
  name(title: string): void {
    this.title = title;
    schedule(this, "run", { in: 1 });
  }
}

class Patched {
  status = "new";
  line1 = "";
  set(fields: object): void {
    Object.assign(this, fields);
  }
}

describe("the path of an index", () => {
  test.each([
    ["emial", "the class sets no field emial; did you mean email?"],
    ["Email", "did you mean email?"],
    ["customer.name", "sets no field customer; use one of its fields (email, address,"],
    ["id", "the id is not a field"],
    ["total", "total is a getter"],
    ["run", "run is a method"],
    ["runs.value", "runs is a number"],
  ])("%s is refused", async (path, problem) => {
    const warnings = await warningsOf(Shop, ["email", path]);
    expect(warnings).toEqual([expect.stringContaining(problem)]);
    expect(warnings[0]).toContain(`refused: the index by of Thing finds nothing at '${path}'`);
  });

  test.each(["''", "0", "[]", "new Map()", "new Set()"])("through %s is refused", async (value) => {
    const warnings = await warningsOf(evaluate(`class { tags = ${value} }`), ["tags.red"]);
    expect(warnings).toEqual([expect.stringMatching(/^refused: .*tags is a.*declare `tags = null`/)]);
  });

  test("through an array may name a position or the length", async () => {
    const Post = evaluate("class { tags = [] }");
    expect(await warningsOf(Post, ["tags.0.name", "tags.length"])).toEqual([]);
    expect(await warningsOf(Post, ["tags.length.unit"])).toEqual([expect.stringContaining("tags is an array")]);
  });

  test("through a string that a method replaces by an object gets none", async () => {
    const Ticket = evaluate("class { owner = 'none'; assign(name) { this.owner = { name }; } }");
    expect(await warningsOf(Ticket, ["owner.name"])).toEqual([]);
  });

  test("that may be set later gets none", async () => {
    const paths = ["title", "payment.id", "address.zip", "address.line2", "items.3.sku", "items.length", "price.cents"];
    expect(await warningsOf(Shop, paths)).toEqual([]);
  });

  test.each([
    "class { name(title) { this.title = title; } }",
    "class { name(title) { this['title'] ??= title; } }",
    "class { name(given) { ({ title: this.title } = given); } }",
    "class { title(title) { this.title = title; } }",
    "class { set(name, value) { this[name] = value; } }",
    "class { name() { const self = this; self.title = 1; } }",
    "class { titles = []; name(title) { Object.assign(this, { title }); } }",
    "class { constructor() { Object.defineProperty(this, 'title', { value: 1, writable: true, enumerable: true, configurable: true }); } }",
    "(() => { class Post {} Object.assign(Post.prototype, { *name(title) { this.title = title; } }); return Post; })()",
    "(() => { function Post() {} Post.prototype.name = function (title) { this.title = title; }; return Post; })()",
  ])("title gets none in %s", async (source) => {
    expect(await warningsOf(evaluate(source), ["title"])).toEqual([]);
  });

  test("is refused only for a near miss if the class takes any field", async () => {
    expect(await warningsOf(Patched, ["city", "line2", "state"])).toEqual([]);
    expect(await warningsOf(Patched, ["staus"])).toEqual([expect.stringMatching(/^refused: .*did you mean status/)]);
  });
});

describe("a static member", () => {
  test.each([
    ["indexes = { byName: ['name'] }", "write `static indexes`"],
    ["indexes = { byName: { unique: true, fields: ['name'] } }", "write `static indexes`"],
    ["constructor() { this.indexes = { byName: ['name'] }; }", "write `static indexes`"],
    ["static indices = { byName: ['name'] }", "`static indices` has no effect; rename it to `static indexes`"],
    ["static Indexes = { byName: ['name'] }", "rename it to `static indexes`"],
    ["reads = ['get']; get() {}", "write `static reads`"],
    ["static read = ['get']; get() {}", "rename it to `static reads`"],
    ["classes = { Array }", "write `static classes`"],
    ["static clases = [class Money {}]", "rename it to `static classes`"],
    ["version = 1; migrate() {}", "write `static version`"],
    ["static verison = 1", "rename it to `static version`"],
    ["static VERSION = 1; migrate() {}", "rename it to `static version`"],
    ["migrate() {}", "apps cannot call it"],
    ["static version = 1; static migrate() {}", "remove `static`"],
    ["static version = 1; migarte() {}", "rename it to migrate()"],
  ])("%s is refused, unless the class has the declaration that the error names", async (body, advice) => {
    const [refusal = ""] = await warningsOf(evaluate(`class { ${body} }`));
    expect(refusal).toMatch(/^refused: /);
    expect(refusal).toContain(advice);
    const [, declaration] = /right as it is, add `(.+)`$/.exec(refusal) ?? [];
    expect(await warningsOf(evaluate(`class { ${body}; ${declaration} }`))).toEqual([]);
  });

  test.each([
    "version = 1; reads = 0; indexes = []; classes = ['Math', 'Art']",
    "indexes = {}; reads = ['Emma']; classes = { math: 1 }",
    "static VERSION = 3; static index = 0; static ready = true; static versions = [1]",
    "static get version() { return 1; } migrate() {}",
    "static version = 0; migrate() {}",
  ])("%s gets none", async (body) => {
    expect(await warningsOf(evaluate(`class { ${body} }`))).toEqual([]);
  });
});

test.each([
  ["address.city", "`select` finds nothing for 'address.city': it takes whole fields, and no paths; select 'address'"],
  ["total", "total is a getter"],
  ["emial", "did you mean email?"],
])("select refuses %s", async (name, message) => {
  class Indexed extends Shop {
    static indexes = { byEmail: ["email"] };
  }
  await using app = await openInMemory({ Indexed });
  await app.Indexed.get("a").run();
  const find = (...select: string[]) => app.Indexed.find("byEmail", { select: select as "runs"[] });
  expect((await find("runs", "title")).items[0]?.fields).toEqual({ runs: 1 });
  await expect(find("runs", name)).rejects.toThrow(message);
});

test("a class that hides a method of the app works, and so does the advice", async () => {
  const { warnings, logger } = recorder();
  await using app = await openInMemory({ failedTasks: Patched, waitForIndex: Shop }, { logger });
  await app.failedTasks.get("a").set({ status: "paid" });
  expect(warnings).toEqual([expect.stringContaining("Object.getPrototypeOf(app).failedTasks.call(app, ...)")]);
  expect(await all(Object.getPrototypeOf(app).failedTasks.call(app))).toEqual([]);
});

test("without a logger, each mistake is a warning of the process", async () => {
  const emitted = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => emitted.mockRestore());
  class Doubtful extends Shop {
    history = true;
  }
  await using app = await openInMemory({ One: Doubtful, Two: class extends Doubtful {} });
  await app.One.get("a").run();
  expect(emitted).toHaveBeenCalledTimes(2);
});

test("a dedicated thread refuses a class with all its mistakes", async () => {
  const opened = open(new URL("../fixtures/misdeclared.ts", import.meta.url), { peers: 1 });
  await expect(opened).rejects.toMatchObject({
    code: "ERR_MACHINE_MODULE",
    message: expect.stringMatching(/write `static reads`.*no field emial.*tags is a Map/s),
  });
});

test("replicate refuses indexes", async () => {
  class Indexed extends Patched {
    static indexes = { byStatus: ["status"] };
  }
  await expect(replicate(Indexed, { peers: 1 })).rejects.toThrow("`static indexes` has no effect with replicate()");
});
