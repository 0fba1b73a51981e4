import { transformSync } from "esbuild";
import { expect, test } from "vitest";
import { type Any, releases } from "../migrations/deploy.ts";

// Async methods, and listed classes that no longer fit their stored instances.

const evaluate = (source: string, options = {}): Any =>
  new Function(`${transformSync(`var Class = ${source}`, options).code}; return Class`)();

test.each([
  ["class { async charge() {} }", "charge", {}],
  ["class { async *charge() {} }", "charge", {}],
  ["class { async #charge() {} place() { this.#charge(); } }", "#charge", {}],
  ["class extends class { async charge() {} } {}", "charge", {}],
  ["class { static version = 1; async migrate() {} }", "migrate", {}],
  ["class { async charge() {} }", "charge", { target: "es2016" }],
])("%s is refused", async (source, method, options) => {
  await expect(releases().open(evaluate(source, options))).rejects.toThrow(`${method}() is async`);
});

test.each([
  "class { static async load() {} static async #fetch() {} run() { return 1; } }",
  "class { static classes = { Link: class { async fetch() {} } }; run() { return 1; } }",
  "class extends class { async run() {} } { run() { return 1; } }",
  "class { run() { setImmediate(async () => {}); return 1; } }",
])("%s is accepted", async (source) => {
  expect(await (await releases().deploy(evaluate(source))).run()).toBe(1);
});

test("a stored field that hides a method is refused", async () => {
  const { deploy } = releases();
  await (await deploy(evaluate("class { total = 0; run() { this.total++; } }"))).run();
  const next = deploy(evaluate("class { total() {} run() { this.total(); } }"));
  await expect(next).rejects.toThrow("the stored field total hides the method");
});

/**
 * Stores a line in the object "1", and none in "2". That happens after the start, which would otherwise be refused.
 * @returns the objects under a release with another entry.
 */
async function withLine(entry: string, options = {}, members = "") {
  const { open } = releases();
  const orderOf = (Line: string) =>
    `class { static classes = { Line: ${Line} }; lines = []; ${members}
      add(count) { if (count) this.lines.push(new this.constructor.classes.Line()); this.edited = true; }
      count() { return this.lines.length; } }`;
  const { Thing } = await open(evaluate(orderOf("class { price = 1 }")));
  const next = await open(evaluate(orderOf(entry), options));
  await Promise.all([Thing.get("1").add(1), Thing.get("2").add(0)]);
  return next.Thing;
}

test.each([
  ["class { price = 1; discount = 0 }", {}],
  ["class { price = 1; discount = 0 }", { target: "es2021" }],
  ["class { constructor(discount = 0) { this.discount = discount; throw 1; } }", {}],
  ["class extends class { discount = 0 } {}", {}],
  ["class { constructor() { Object.defineProperty(this, 'discount', { enumerable: true, value: 0 }); } }", {}],
])("an object with an instance that lacks a field of %s is refused, and no other", async (entry, options) => {
  const orders = await withLine(entry, options);
  await expect(orders.get("1").count()).rejects.toThrow(/Line lacks the field discount.*optional: \["discount"\]/);
  expect(await orders.get("2").count()).toBe(0);
  expect(await orders.fields("1")).toMatchObject({ lines: [{ price: 1 }] });
});

test.each([
  ["{ class: class { discount = 0 }, optional: ['discount'] }"],
  ["class { discount; note = undefined }"],
  ["class { constructor(discount) { if (discount) this.discount = discount; } }"],
  ["class { constructor(discount) { if (!discount) return; this.discount = discount; } }"],
  ["class { constructor() { Object.defineProperty(this, 'cache', { value: 0 }); } }"],
  ["class { discount = 0; clear() { delete this.discount; } }"],
  ["class { discount = 0; clear(name) { delete this[name]; } }"],
  ["class { discount = 0 }", "clear() { delete this.lines[0]?.discount; }"],
])("an instance may lack a field of %s", async (entry, members = "") => {
  expect(await (await withLine(entry, {}, members)).get("1").count()).toBe(1);
});

test("a listed class may set its fields with Reflect.set", async () => {
  const Line = `class {
    constructor(fields) { for (const name in fields) Reflect.set(this, name, fields[name]); }
    text() { return format(this); } }`;
  expect(await (await withLine(Line)).get("1").count()).toBe(1);
});

test("the refusal of an index on a getter does not advise a field that would hide it", async () => {
  const opening = releases().open(evaluate("class { static indexes = { by: ['total'] }; get total() { return 1; } }"));
  await expect(opening).rejects.toThrow(/total is a getter.*dropIndex\("by"\)$/);
});
