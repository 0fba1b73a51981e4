import { createSecretKey } from "node:crypto";
import { inspect } from "node:util";
import { runInNewContext } from "node:vm";
import { expect, it } from "vitest";
import { checkCloneable } from "../../src/base/options/cloneable.ts";
import { Supervisor } from "../../src/index.ts";
import { replicate } from "../../src/services/object/replicate.ts";
import { simulate, simulateCluster } from "../../src/tools/testing/index.ts";

const SECRET = "made-up-key";

class Limits {
  readonly key = SECRET;
}

const circular: Record<string, unknown> = {};
circular["self"] = circular;

it.each(
  Object.entries({
    primitives: [undefined, null, 1, 1n, "a"],
    collections: new Map([[{}, new Set([[1]])]]),
    bytes: [Buffer.of(1), new Float64Array(1), new ArrayBuffer(1), new Int32Array(new SharedArrayBuffer(4))],
    "other built-in classes": [new Date(), /a/, new TypeError("a"), createSecretKey(Buffer.of(1))],
    "values of another realm": runInNewContext("({ list: [new Map(), new Date(), /a/, new Uint16Array(1)] })"),
    "an object without a prototype": Object.create(null),
    "the environment": process.env,
    circular,
  }),
)("accepts %s", (_, value) => {
  expect(() => checkCloneable("options", { value })).not.toThrow();
});

it.each([
  [{ limits: new Limits() }, "options.limits", "an instance of Limits"],
  [{ "a b": [1, () => SECRET] }, 'options["a b"][1]', "a function"],
  [new Map([[SECRET, Symbol(SECRET)]]), "options.values()[0]", "a symbol"],
  [new Set([new URL(`file:///${SECRET}`)]), "options.values()[0]", "an instance of URL"],
  [new (class Registry extends Map {})(), "options", "an instance of Registry"],
  [new (class Failure extends Error {})(SECRET), "options", "an instance of Failure"],
  [Object.create({ key: SECRET }), "options", "an object that inherits from another"],
  [{ proxy: new Proxy({}, {}) }, "options.proxy", "a Proxy"],
  [{ cache: new WeakMap() }, "options.cache", "an instance of WeakMap"],
])("refuses by its path what would not arrive as it is: %#", (value, where, found) => {
  const check = () => checkCloneable("options", value);
  expect(check).toThrow(`${where}: expected a value that keeps its class when it is copied to a thread, got ${found};`);
  expect(check).not.toThrow(SECRET);
});

const options = { key: SECRET, limits: new Limits() };
const machine = { module: "data:text/javascript,", options };

it.each([
  ["Supervisor.start", "machine.options.limits", () => Supervisor.start({ machine })],
  ["simulateCluster", "machine.options.limits", () => simulateCluster({ machine })],
  ["simulate", "machine.options.limits", () => simulate({ machine })],
  ["replicate", "argument.limits", () => replicate(machine.module, { argument: options as never })],
])("%s refuses such a value, and quotes none", async (_, where, start: () => Promise<unknown>) => {
  const error = await start().catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: "ERR_INVALID_OPTION", message: expect.stringContaining(`${where}: expected`) });
  expect(inspect(error)).not.toContain(SECRET);
});
