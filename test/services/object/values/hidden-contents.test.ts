import { transformSync } from "esbuild";
import { describe, expect, test, vi } from "vitest";
import { openInMemory } from "../../../../src/tools/testing/memory/open-in-memory.ts";

/** An app whose class lists `Day`, and the warnings of its start. */
async function listing(Day: ReturnType<typeof classOf>) {
  class Booking {
    static classes = { Day };
    day: unknown = null;
    book(day = new Day("Monday")): void {
      this.day = day;
    }
  }
  const logger = { debug() {}, info() {}, warn: vi.fn(), error() {} };
  const app = await openInMemory({ Booking }, { logger });
  return { app, warnings: logger.warn.mock.calls.map(([text]) => text), [Symbol.asyncDispose]: () => app.stop() };
}

function classOf(source: string, options = {}) {
  return new Function(`${transformSync(`var Day = ${source}`, options).code}; return Day`)();
}

describe.each([{}, { keepNames: true }, { target: "es2021" }, { target: "es2021", minify: true }])(
  "compiled with %j",
  (options) => {
    test.each([
      "class { constructor(text) { fill(this, text) } toJSON() { return texts.get(this) } }",
      "class { id = 1; set text(text) { texts.set(this, text) } get text() { return texts.get(this) } }",
      "class { id = 1; constructor(text) { texts.set(this, text) } show() { return read(this) } }",
      "class extends class { [Symbol.toPrimitive]() { return texts.get(this) } } {}",
      "class { static { this.prototype[Symbol.toStringTag] = 'Temporal.PlainDate' } }",
    ])("%s is refused at the start, unless its entry says what to store", async (source) => {
      const Day = classOf(source, options);
      await expect(listing(Day)).rejects.toThrow(/Day seems .* WeakMap.*encode, decode.*fieldsOnly: true/);
      for (const entry of [{ encode: String, decode: () => new Day() }, { fieldsOnly: true }]) {
        await using accepted = await listing({ class: Day, ...entry });
        expect(accepted.warnings).toEqual([]);
      }
    });

    test.each([
      "class { id = 1; constructor(text) { setSlot(this, TEXT, text) } show() { return getSlot(this, TEXT) } }",
      "class { id = 1; constructor(text) { inner(this).text = text } show() { return inner(this).text } }",
    ])("%s gets a warning, since it may only use helpers", async (source) => {
      await using plain = await listing(classOf(source, options));
      expect(plain.warnings).toEqual([expect.stringMatching(/Booking: Day seems .* WeakMap.*encode, decode/)]);
    });

    test.each([
      "class { constructor(text) { Boolean(this, text) } show() { return read(this) } }",
      "class { static of(text) { return fill(new Day(), text) } show() { return read(this) } }",
    ])("an instance of %s is refused if it has no fields", async (source) => {
      const Day = classOf(source, options);
      await using plain = await listing(Day);
      const booking = plain.app.Booking.get("a");
      await expect(booking.book()).rejects.toThrow("Day without fields");
      await booking.book(Object.assign(new Day(), { text: "Monday" }));
      expect(plain.warnings).toEqual([expect.stringContaining("fieldsOnly")]);
    });

    test.each([
      "class {}",
      "class { accept(visitor) { return visitor.holiday(this) } }",
      "class { constructor(fields) { Object.assign(this, fields) } show() { return format(this) } }",
      "class { constructor(text) { this.text = text; validate(this) } show() { return format(this) } }",
      "class { text = ''; show() { cache.has(this) || cache.set(this, this.text); return cache.get(this) } }",
      "class { text = ''; #trim() { return this.text.trim() } show() { return this.#trim() } }",
    ])("%s gets no warning", async (source) => {
      await using plain = await listing(classOf(source, options));
      expect(plain.warnings).toEqual([]);
    });
  },
);

test.each([
  ["this[Symbol.for('text')] = text", "hidden property Symbol(text)"],
  ["Object.defineProperty(this, 'text', { value: text })", "hidden property text"],
  ["Object.defineProperty(this, 'text', { get: () => text })", "hidden property text"],
  ["this.show = () => text", "a function"],
  ["return Reflect.construct(Date, [0], new.target)", "contents of a built-in class"],
])("an instance that is made by %s is refused as a field and as an argument", async (body, problem) => {
  const Day = classOf(`class { constructor(text) { ${body} } }`);
  await using listed = await listing(Day);
  await expect(listed.app.Booking.get("a").book()).rejects.toThrow(problem);
  await expect(listed.app.Booking.get("a").book(new Day("Monday"))).rejects.toThrow(problem);
});

test("an instance with fields and a hidden property is refused, unless its entry has fieldsOnly", async () => {
  const Day = classOf("class { id = 1; [Symbol.for('cache')] = 2 }");
  await using plain = await listing(Day);
  await expect(plain.app.Booking.get("a").book(new Day())).rejects.toThrow(/hidden property .*cache.*fieldsOnly/);
  await using accepted = await listing({ class: Day, fieldsOnly: true });
  await accepted.app.Booking.get("a").book(new Day());
  expect(await accepted.app.Booking.fields("a")).toEqual({ day: { id: 1 } });
});
