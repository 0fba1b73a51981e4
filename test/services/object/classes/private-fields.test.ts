import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { transformSync } from "esbuild";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { privateFieldOf } from "../../../../src/encoding/classes/private-fields.ts";

/** Classes with the private field `#x`. */
const WITH_FIELD = {
  Plain: "{ #x = 0; get() { return this.#x; } }",
  Commented: "{ /** The last number. */ #x = 0; next() { return ++this.#x; } }",
  Uninitialised: "{ #x; set(x) { this.#x = x; } get() { return this.#x; } }",
  Arrow: "{ #x = () => 1; get() { return this.#x(); } }",
  AfterHarmless: "{ static #s = 1; #m() {} a = 1; #x = 0; get() { this.#m(); return this.#x + AfterHarmless.#s; } }",
  ReadOfOther: "{ #x = 0; static of(other) { return other.#x; } }",
  ReadByPrivateMethod: "{ #x = 0; #next() { return ++this.#x; } next() { return this.#next(); } }",
  SetAndHidden: "{ #x; #get() { return this.#x; } swap(x) { const old = this.#get(); this.#x = x; return old; } }",
  Derived: "extends Map { #x = 0; constructor() { super(); } get() { return super.get(this.#x); } }",
};

const WITH_ACCESSOR = {
  Accessor: "{ accessor x = 0; }",
  DecoratedAccessor: "{ @decorate accessor x = 0; }",
};

const WITHOUT_FIELD = {
  Empty: "{}",
  Methods: "{ #a() { return this.#b(); } #b() {} get() { return #a in this && this.#a(); } }",
  Accessors: "{ n = 0; get #n() { return this.n; } set #n(n) { this.n = n; } add() { this.#n++; return this.#n; } }",
  Static: "{ static #count = 0; constructor() { Static.#count++; } get() { return Static.#count; } }",
  Text: "{ a = '; #x = 1'; b = `\n#x\n`; c = /;#x;/; /* ; #x = 1; */ }",
  Nested: "{ make() { return new (class { #x = 0; get() { return this.#x; } })(); } }",
  NestedInConstructor: "{ constructor() { this.a = new (class { #x = 0; get() { return this.#x; } })(); } }",
  Registered: "{ constructor(x) { registry.set(this, x); } has() { return registry.has(this); } }",
  Configured: "{ constructor() { init(this, CONFIG); } reset() { init(this, CONFIG); } }",
  Assigned: "{ constructor() { Object.assign(this, CONFIG); } copy() { return init({}, CONFIG); } }",
  Parameters: "{ constructor(a, { b }) { init(this, a); init(this, b); } get(a, b) { decorate(this, a); } }",
  Shadowed: "{ constructor() { init(this, _c); } get(_c) { return decorate(this, _c); } }",
  ComputedKey: "{ [CONFIG.key] = 1; #m() {} get() { return this.#m(); } }",
  Decorated: "{ @decorate a = 1; @decorate get() {} }",
  Inherited: "extends Plain {}",
};

const CLASSES = Object.entries({ ...WITH_FIELD, ...WITH_ACCESSOR, ...WITHOUT_FIELD });
const SOURCE = `
  function classes() {
    const registry = new WeakMap(), CONFIG = { key: "k" }, _c = {};
    function init(object, options) {}
    function decorate(value, context) {}
    ${CLASSES.map(([name, body]) => `class ${name} ${body}`).join("\n")}
    return { ${CLASSES.map(([name]) => name).join()} };
  }
  result.classes = classes();`;

function esbuild(source: string, target: string, minify = false): string {
  return transformSync(source, { loader: "ts", format: "iife", target, minify }).code;
}

function tsc(target: string): string {
  const folder = mkdtempSync(join(tmpdir(), "flotilla-test-"));
  try {
    writeFileSync(join(folder, "classes.ts"), SOURCE);
    execFileSync("node_modules/.bin/tsc", [
      "--ignoreConfig",
      "--noCheck",
      "--target",
      target,
      join(folder, "classes.ts"),
    ]);
    return readFileSync(join(folder, "classes.js"), "utf8");
  } finally {
    rmSync(folder, { recursive: true });
  }
}

describe.each([
  { compiler: "esbuild for ES2022", compile: () => esbuild(SOURCE, "es2022"), name: /^#x$/ },
  { compiler: "esbuild for ES2021", compile: () => esbuild(SOURCE, "es2021"), name: /^#x\d*$/ },
  { compiler: "esbuild for ES2021, minified", compile: () => esbuild(SOURCE, "es2021", true), name: /^#/ },
  { compiler: "tsc for ES2022", compile: () => tsc("es2022"), name: /^#x$/ },
  { compiler: "tsc for ES2021", compile: () => tsc("es2021"), name: /^#x$/ },
  { compiler: "tsc for ES2021, minified", compile: () => esbuild(tsc("es2021"), "es2021", true), name: /^#/ },
])("in the output of $compiler", ({ compiler, compile, name }) => {
  const result = { classes: {} as Record<string, object> };
  const fieldOf = (key: string) => privateFieldOf(result.classes[key] as object);
  beforeAll(() => {
    // For ES2022, tsc keeps `accessor`, which Node.js cannot run.
    new Function("result", compiler === "tsc for ES2022" ? esbuild(compile(), "es2022") : compile())(result);
  });

  test.each(Object.keys(WITH_FIELD))("finds the field of %s", (key) => expect(fieldOf(key)).toMatch(name));
  test.each(Object.keys(WITH_ACCESSOR))("finds the storage of %s", (key) => expect(fieldOf(key)).toMatch(/^#/));
  test.each(Object.keys(WITHOUT_FIELD))("finds none in %s", (key) => expect(fieldOf(key)).toBeUndefined());
});

/** The result for a class with this source, which need not be one that this Node.js can run. */
function fieldIn(source: string): string | undefined {
  const toText = vi.spyOn(Function.prototype, "toString").mockReturnValue(source);
  try {
    return privateFieldOf(class {});
  } finally {
    toText.mockRestore();
  }
}

test.each([
  ["a comment before the field", "class { /** The total. */ #total = 0 }", "#total"],
  ["a name that is not ASCII", "class { #größe }", "#größe"],
  ["a comment with a private name", "class { // ; #x = 1;\n }", undefined],
  ["import.meta", "class { url = import.meta.url; text = '#x' }", undefined],
  ["super outside a method", "class extends super.Base { text = '#x' }", undefined],
  ["a private name of an outer class", "class { get(outer) { return outer.#x } }", undefined],
  ["an ES5 constructor", "function Old() { this.text = '#x' }", undefined],
  [
    "Babel's ES5 constructor",
    "function A() { _classCallCheck(this, A); _classPrivateFieldInitSpec(this, _x, 0) }",
    "#x",
  ],
  ["Babel's field, minified", "class { constructor() { a(this, x, 0) } get() { return g(x, this) } }", "#x"],
  [
    "swc's field, with imported helpers",
    "class { get() { return (0, g._)(this, x) } constructor() { (0, a._)(this, x, { writable: true, value: 0 }) } }",
    "#x",
  ],
  [
    "swc's private accessor",
    "class { get() { return g(this, x) } constructor() { a(this, x, { get: f, set: void 0 }) } }",
    undefined,
  ],
  [
    "a brand for each private method",
    "class { constructor() { a(this, m); a(this, n) } get() { g(this, m, f).call(this); g(this, n, h).call(this) } }",
    undefined,
  ],
  ["a WeakMap that is used as a field", "class { constructor() { _x.set(this, 0) } get() { _x.get(this) } }", "#x"],
  ["unknown syntax and a field", "class { #total = 1 |> f(%) }", "#total"],
  ["unknown syntax and a private method", "class { #add() { 1 |> this.#add(%) } }", undefined],
])("source with %s", (_what, source, field) => expect(fieldIn(source)).toBe(field));

test("native and bound functions have no private fields", () => {
  for (const Class of [Object, Map, class {}.bind(undefined)]) expect(privateFieldOf(Class)).toBeUndefined();
});

test("a class's own toString is not called", () => {
  expect(privateFieldOf(new Function("return class { #x; static toString() { return '' } }")())).toBe("#x");
});
