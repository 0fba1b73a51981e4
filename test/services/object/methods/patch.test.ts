import assert from "node:assert";
import { inspect } from "node:util";
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { invertChanges, type PatchChange } from "../../../../src/index.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { Cart, OldCart } from "../fixtures/canary.ts";
import { all } from "../history/entries.ts";
import { MemoryCluster } from "../memory-cluster.ts";

class Money {
  cents = 5;
  set euros(euros: number) {
    this.cents = 100 * euros;
  }
}

class Patient {
  static history = true;
  static reads = ["patch"] as const;
  static indexes = { byPhone: { fields: ["phone"], unique: true } } as const;
  static classes = { Money, URL: { class: URL, encode: String, decode: (text: string) => new URL(text) } };
  phone: string | null = null;
  address = { city: "Ulm", lines: ["a", "b"] };
  visits = new Map<unknown, unknown>();
  tags = new Set<unknown>();
  other: unknown = null;

  assign(fields: object, removed = ""): void {
    Object.assign(this, fields);
    Reflect.deleteProperty(this, removed);
  }
  toggle(key: unknown, value: unknown): void {
    if (!this.tags.delete(key)) this.tags.add(key);
    if (value === null) this.visits.delete(key);
    // A key that both collections shared could not be taken back; take-back.test.ts has those cases.
    else this.visits.set(structuredClone(key), value);
  }
  entangle(): void {
    this.other = {
      owner: this,
      count: 1,
      frozen: Object.freeze({ a: 1 }),
      at: new Date(0),
      fee: new Money(),
      url: new URL("a:b"),
    };
  }
  // Methods with these names are independent of the builtins.
  fields(): object {
    return { ...this };
  }
  patch(): void {
    throw new Error("the method has run");
  }
}

const CONFLICT = { code: "ERR_PATCH_CONFLICT", outcome: "not-applied" };
const PHONE = { path: ["phone"], before: "1", after: "2" };
const cycle: unknown[] = [];
cycle.push({ cycle });
const VALUES = [
  ...[undefined, null, 0, -0, Number.NaN, 1, 1n, "1", "long ".repeat(2_000), new Date(1), new Date(2), cycle],
  ...[
    new Money(),
    { cents: 5 },
    new URL("a:b"),
    new URL("a:c"),
    Buffer.from("a"),
    {},
    { a: undefined },
    { $: "ref", of: 1 },
  ],
  ...[new Map([[1, { a: 1 }]]), new Map([[{}, 1]]), new Set([1, "1"]), []],
];

describe.each([
  ["small", 0],
  ["large", 300],
])("in a %s object", (_, length) => {
  async function openClinic() {
    const app = await openInMemory({ Patient });
    onTestFinished(() => app.stop());
    const visits = new Map(Array.from({ length }, (_, at) => [`visit ${at}`, { at }]));
    await app.Patient.get("a").assign({ phone: "1", visits: visits.set("first", { at: 0 }) });
    return app.Patient;
  }

  test("a patch is atomic, indexed, checked for unique keys, and recorded", async () => {
    const patients = await openClinic();
    await patients.get("b").assign({ phone: "3" });
    const tag = { path: ["tags", "vip"], after: true };
    await expect(patients.patch("a", [tag, { ...PHONE, after: "3" }])).rejects.toMatchObject({
      code: "ERR_DUPLICATE_KEY",
    });
    await expect(patients.patch("a", [tag, { ...PHONE, before: "0" }])).rejects.toMatchObject(CONFLICT);
    await expect(patients.patch("c", [tag])).rejects.toMatchObject({ code: "ERR_NO_OBJECT" });
    expect(await patients.fields("c")).toBeUndefined();
    const [, fields] = await Promise.all([patients.patch("a", [PHONE, tag], { by: "ada" }), patients.fields("a")]);
    expect(fields).toMatchObject({ phone: "2", tags: new Set(["vip"]) });
    expect((await patients.find("byPhone", { where: ["2"] })).items).toEqual([{ id: "a", fields }]);
    expect(await all(patients.history("a"))).toMatchObject([
      {},
      { by: "ada", call: { method: "patch" }, changes: [PHONE, tag] },
    ]);
  });

  test("deeper paths are changed, and changed back", async () => {
    const patients = await openClinic();
    const before = await patients.fields("a");
    const changes = [
      { path: ["address", "city"], before: "Ulm" },
      { path: ["address", "lines", "0"], before: "a", after: "A" },
      { path: ["address", "lines", 2], after: "c" },
      { path: ["address", "lines", 3], after: "d" },
      { path: ["visits", "first", "at"], before: 0, after: 9 },
    ];
    await patients.patch("a", changes);
    const after = await patients.fields("a");
    expect([after?.address, after?.visits.get("first")]).toStrictEqual([{ lines: ["A", "b", "c", "d"] }, { at: 9 }]);
    await patients.patch("a", invertChanges(changes));
    expect(await patients.fields("a")).toStrictEqual(before);
  });

  test("each value equals its copy, and neither another value nor an absent one", async () => {
    const patients = await openClinic();
    const path = ["visits", "x"];
    await patients.patch("a", [{ path, before: undefined }]);
    for (const value of VALUES) {
      await patients.patch("a", [{ path, after: value }]);
      const wrong = [{ after: 1 }, ...VALUES.filter((one) => !Object.is(one, value)).map((before) => ({ before }))];
      await Promise.all(
        wrong.map((one) => expect(patients.patch("a", [{ path, ...one }])).rejects.toMatchObject(CONFLICT)),
      );
      await patients.patch("a", [{ path, before: value }]);
    }
    await patients.patch("a", [{ path: ["address"], before: { lines: ["a", "b"], city: "Ulm" } }]);
  });

  test("a change to a shared collection is taken back", async () => {
    const patients = await openClinic();
    const tags = new Set();
    await patients.get("a").assign({ tags, other: tags });
    await patients.get("a").toggle(1, null);
    const [entry] = await all(patients.history("a", { reverse: true }));
    expect(entry?.changes).toHaveLength(2);
    await patients.patch("a", invertChanges(entry?.changes ?? []));
    const fields = await patients.fields("a");
    expect([fields?.tags, fields?.other === fields?.tags]).toEqual([tags, true]);
  });

  test("a value that equals its `after` stays shared", async () => {
    const patients = await openClinic();
    const address = { city: "Bonn" };
    await patients.get("a").assign({ address, other: address });
    await patients.patch("a", [PHONE, { path: ["address"], before: address, after: address }]);
    const fields = await patients.fields("a");
    expect(fields?.phone).toBe("2");
    expect(fields?.address).toBe(fields?.other);
  });

  test("a bad change is refused with its cause, without its values, and changes nothing", async () => {
    const patients = await openClinic();
    await patients.get("a").entangle();
    const before = await patients.fields("a");
    const after = "secret";
    const inherited = [
      "__proto__",
      "__proto__.x",
      "constructor.prototype.x",
      "assign",
      "address.__proto__.x",
      "other.fee.euros",
    ];
    const cases: (readonly [change: unknown, message: string, code?: string])[] = [
      ...inherited.map((path) => [{ path: path.split("."), after }, "prototype"] as const),
      ...[[], "phone", [1], ["visits", {}], undefined].map((path) => [{ path, after }, "path: expected"] as const),
      [after, "expected { path"],
      [{ path: ["adress"], after }, "did you mean address"],
      [{ path: ["tags"], aftre: after }, "did you mean after"],
      [{ path: ["tags"] }, "or both"],
      [{ path: ["tags"], after, isOmitted: true }, "omitted"],
      [PHONE, "overlaps"],
      [{ path: ["phone", after], after }, "overlaps"],
      [{ path: ["tags", after], after }, "in a Set"],
      [{ path: ["address", null], after }, "string or a number"],
      [{ path: ["address", "lines", "length"], before: 2, after: 0 }, "index"],
      [{ path: ["address", "lines", 5], after }, "at the end"],
      [{ path: ["address", "lines", 0], before: "a" }, "at the end"],
      [{ path: ["other", "frozen", "a"], before: 1, after }, "frozen"],
      [{ path: ["other", "at", "x"], after }, "cannot enter"],
      [{ path: ["other", "url", "x"], after }, "cannot enter"],
      [{ path: ["other"], before: {}, after }, "the object itself"],
      [{ path: ["more"], after: () => {} }, "a function", "ERR_INVALID_COMMAND"],
      [{ path: ["visits", after], before: after }, "is absent", CONFLICT.code],
      [{ path: ["visits", after, "at"], after }, "leads through", CONFLICT.code],
    ];
    for (const [change, message, code = "ERR_INVALID_OPTION"] of cases) {
      const error = await patients.patch("a", [PHONE, change as PatchChange]).catch((thrown) => thrown);
      expect(error, inspect(change)).toMatchObject({ code, message: expect.stringContaining(message) });
      expect(inspect(error)).not.toContain(after);
    }
    await expect(patients.patch("a", PHONE as never)).rejects.toThrow("expected an array");
    expect(await patients.fields("a")).toStrictEqual(before);
    await patients.patch("a", [{ path: ["other", "count"], before: 1, after: 2 }]);
  });

  test("an idempotency key applies it once, and tells undefined from absent", async () => {
    const patients = await openClinic();
    const once = (more = {}) =>
      patients.patch("a", [{ path: ["phone"], before: "1", ...more }], { idempotencyKey: "k" });
    await once();
    await once();
    await expect(once({ after: undefined })).rejects.toMatchObject({ code: "ERR_IDEMPOTENCY_CONFLICT" });
    expect(await all(patients.history("a"))).toHaveLength(2);
  });

  test("taking back the entries of random calls restores each earlier state", async () => {
    const field = fc.constantFrom("other", "address", "added");
    const key = fc.constantFrom<unknown>(1, "1", 1n, Number.NaN, null, undefined, "__proto__", "first", { a: 1 });
    const call = fc.record({ kind: fc.nat(2), field, key, value: fc.nat(VALUES.length - 1) });
    const property = fc.property(fc.array(call, { minLength: 8, maxLength: 16 }), async (calls) => {
      const patients = await openClinic();
      await patients.dropHistory();
      const states = new Map<number, unknown>();
      for (const { kind, field, key, value } of calls) {
        states.set((await patients.lastPosition()) + 1, await patients.get("a").fields());
        if (kind === 0) await patients.get("a").toggle(key, VALUES[value]);
        else await patients.get("a").assign({ [field]: VALUES[value] }, kind === 1 ? "" : "added");
      }
      for (const { position, changes } of await all(patients.history("a", { reverse: true }))) {
        await patients.patch("a", invertChanges(changes));
        assert.deepStrictEqual(await patients.fields("a"), states.get(position));
      }
    });
    await fc.assert(property, { numRuns: 8 });
  });

  test("fields neither migrates nor stores, also after a read-only migration, and patch migrates first", async () => {
    const cluster = new MemoryCluster();
    await using old = await cluster.openMany({ Cart: OldCart }, { runTimers: false });
    await old.Cart.get("a").add(2, 2 * length);
    const stored = await old.Cart.fields("a");
    expect(stored).toMatchObject({ euros: 2 });
    const changes = [{ path: ["cents"], before: 200, after: 1 }];
    await using reader = await cluster.openMany({ Cart }, { readOnly: true });
    await reader.Cart.get("a").view();
    expect(await reader.Cart.fields("a")).toEqual(stored);
    await expect(reader.Cart.patch("a", changes)).rejects.toMatchObject({ code: "ERR_READ_ONLY" });
    await using app = await cluster.openMany({ Cart }, { runTimers: false });
    expect(await app.Cart.fields("a")).toEqual(stored);
    expect(await old.Cart.fields("a")).toEqual(stored);
    await app.Cart.patch("a", changes);
    // The old release cannot load this version, but can show it.
    await expect(old.Cart.get("a").add(1, 0)).rejects.toMatchObject({ code: "ERR_MACHINE_MODULE" });
    for (const one of [app, old, reader]) expect(await one.Cart.fields("a")).toMatchObject({ cents: 1 });
  });
});

test("fields joins the pages of long values, and runs no constructor", async () => {
  const long = "x".repeat(300_000);
  const fields = { other: long, visits: new Map(Array.from({ length: 300 }, (_, at) => [at, at === 7 ? long : at])) };
  const first = await openInMemory({ Patient });
  await first.Patient.get("a").assign(fields);
  expect(await first.Patient.fields("a")).toMatchObject(fields);
  await first.stop();
  const construct = vi.fn();
  class Watched extends Patient {
    added = construct();
  }
  await using app = await openInMemory({ Patient: Watched }, { from: first });
  construct.mockClear();
  expect(await app.Patient.fields("a")).toMatchObject(fields);
  expect(construct).not.toHaveBeenCalled();
});
