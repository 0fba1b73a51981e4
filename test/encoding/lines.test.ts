import { describe, expect, it } from "vitest";
import { below, type Random, seededRandom } from "../../src/base/random.ts";
import { runToEnd } from "../../src/base/run-to-end.ts";
import { parseClasses } from "../../src/encoding/classes/static-classes.ts";
import { deserialize, serialize } from "../../src/encoding/values/copy.ts";
import { defineField } from "../../src/encoding/values/decoder.ts";
import { lockOf } from "../../src/encoding/values/encoder.ts";
import { deserializeExactly, linesOf, prepareText } from "../../src/encoding/values/exact-copy.ts";

class Seat {}
const { classes } = parseClasses(
  { Seat, URL: { class: URL, encode: String, decode: (text: string) => new URL(text) } },
  (problem) => new Error(problem),
);

const piecesOf = (value: unknown) => [...runToEnd(prepareText(value, classes))];
const textOf = (value: unknown) => Buffer.concat(piecesOf(value)).toString();
const listOf = <Item>(length: number, itemOf: (at: number) => Item) => Array.from({ length }, (_, at) => itemOf(at));

/** Decodes from chunks that also split characters. */
function read(text: string): unknown {
  const bytes = Buffer.from(text);
  const chunks = listOf(Math.ceil(bytes.length / 999), (at) => bytes.subarray(999 * at, 999 * (at + 1)));
  return deserializeExactly(linesOf(chunks), classes);
}

/** Lists all that a program can observe: the kinds, locks, orders and identities. */
function describeValue(root: unknown): string {
  const ids = new Map<object, number>();
  const nameOf = (value: unknown) => {
    if (typeof value === "object" && value !== null) return `#${ids.getOrInsert(value, ids.size)}`;
    return `${typeof value} ${Object.is(value, -0) ? "-0" : value}`;
  };
  const lines = [nameOf(root)];
  for (const value of ids.keys()) {
    const members = value instanceof Map || value instanceof Set ? [...value.entries()] : Object.entries(value);
    const rest = value instanceof Date || value instanceof URL ? value.toJSON() : Reflect.get(value, "length");
    lines.push(`${value.constructor?.name} ${lockOf(value)} ${rest} ${members.map((pair) => pair.map(nameOf))}`);
  }
  return lines.join("\n");
}

function randomValue(random: Random, { shares, locks }: { shares: boolean; locks: boolean }): unknown {
  const pick = <Choice>(...choices: Choice[]) => choices[below(random, choices.length)] as Choice;
  const isRare = () => below(random, 9) === 0;
  const made: object[] = [];
  let left = pick(50, 2_000, 12_000);
  const add = (holder: object, depth: number) => {
    if (holder instanceof Map) holder.set(draw(depth + 3), draw(depth));
    else if (holder instanceof Set) holder.add(draw(depth));
    else if (Array.isArray(holder)) holder.push(draw(depth));
    else
      defineField(holder, isRare() ? pick("$", "__proto__", "é\n😀\ud800]") : `${pick("k", "")}${left}`, draw(depth));
  };
  const draw = (depth: number): unknown => {
    if (--left < 0 || depth > 5 || (depth > 0 && below(random, 3) === 0)) {
      return pick<unknown>(1, -0, Number.NaN, 5n, undefined, null, '"$":"ref"', "[", "\n{", "]}", 0.1, true);
    }
    if (shares && made.length > 0 && isRare()) return made[below(random, made.length)];
    if (depth > 0 && isRare()) return pick<object>(new Date(left), Float64Array.of(1, -0), new URL("a:b"));
    const holder = pick<object>({}, [], new Map(), new Set(), Object.create(null), new Seat());
    made.push(holder);
    for (let count = pick(0, 2, 30, 63, 64, depth < 2 ? 5_000 : 1); count > 0 && left > -5_000; count--) {
      add(holder, depth + 1);
    }
    if (Array.isArray(holder) && isRare()) holder.length += 2;
    if (locks && isRare()) pick<(value: object) => void>(Object.freeze, Object.seal, Object.preventExtensions)(holder);
    return holder;
  };
  const chain = listOf(pick(0, 0, 900), () => 0).reduce<unknown>((next) => ({ next }), null);
  return { first: draw(0), chain, second: draw(0) };
}

describe.each(listOf(24, (seed) => seed))("a random value, seed %i", (seed) => {
  const shares = seed % 2 === 1;

  it("is restored from its lines, and from their text as one JSON, as flotilla 0.4.0 reads it", () => {
    const value = randomValue(seededRandom(seed), { shares, locks: true });
    const text = textOf(value);
    const copies = [read(text), read(text.replaceAll("\n", "")), deserialize(text, classes)];
    for (const copy of copies) expect(describeValue(copy) === describeValue(value)).toBe(true);
    expect(textOf(copies[0]) === text).toBe(true);
  });

  it("is restored from a text with its containers in place, as flotilla 0.4.0 writes it", () => {
    const value = randomValue(seededRandom(seed), { shares, locks: false });
    expect(describeValue(read(serialize(value, "value", classes))) === describeValue(value)).toBe(true);
  });
});

const COUNT = 30_000;
const records = () => listOf(COUNT, (id) => ({ owner: `owner ${id}`, balance: 100, since: id }));
const entries = () => records().map((record) => [record.owner, record] as const);

describe("a large value", () => {
  it.each<[string, () => unknown]>([
    ["a Map", () => new Map(entries())],
    ["a Set", () => new Set(records())],
    ["an array", records],
    ["an array with holes", () => Object.assign(records(), { length: 2 * COUNT })],
    ["a frozen array", () => Object.freeze(records())],
    ["a plain object", () => ({ $: 1, ...Object.fromEntries(entries()) })],
    ["an object without a prototype", () => Object.assign(Object.create(null), Object.fromEntries(entries()))],
    ["nested short arrays", () => listOf(40, () => listOf(40, () => listOf(40, (id) => ({ id, name: "a name" }))))],
    ["a chain", () => records().reduce<unknown>((next, record) => ({ ...record, next }), null)],
    ["records in two containers", () => [records()].flatMap((all) => [all, new Set(all)])],
    ["one record with a tag", () => Object.assign(records(), { 9999: { since: new Date(0) } })],
    ["a few long strings", () => ({ files: new Map(listOf(40, (id) => [id, "x".repeat(150_000)])) })],
  ])("is written in small pieces: %s", (_, make) => {
    const value = make();
    const pieces = piecesOf(value);
    expect(Math.max(...pieces.map((piece) => piece.byteLength))).toBeLessThan(200_000);
    expect(describeValue(read(Buffer.concat(pieces).toString())) === describeValue(value)).toBe(true);
  });

  it("of a few long strings is not written before its pieces are read", () => {
    const files = listOf(40, () => "x".repeat(150_000));
    const pieces = runToEnd(prepareText({ files }, classes));
    files[39] = "last";
    expect(Buffer.concat([...pieces]).includes("last")).toBe(true);
  });

  it("is checked with pauses, and can be abandoned at any step", () => {
    const value = new Map(entries());
    const expected = textOf(value);
    const steps = prepareText(value, classes);
    expect(steps.take(20).every((piece) => piece.byteLength === 0)).toBe(true);
    const [first] = runToEnd(prepareText(value, classes));
    expect(first?.byteLength).toBeLessThan(expected.length / 10);
    expect(textOf(value) === expected).toBe(true);
  });
});

it("a small value is one line, which is complete before any pause", () => {
  const shared = { id: 1 };
  const { done, value: pieces } = prepareText([shared, shared], classes).next();
  shared.id++;
  expect(done && Buffer.concat([...pieces]).toString()).toBe('[[{"$":"ref","of":1},{"$":"ref","of":1}],{"id":1}]');
});

it("a text that ends early is refused", () => {
  const shared = [[1]];
  const text = textOf({ list: listOf(64, () => [1]), set: new Set(listOf(64, (id) => id)), both: [shared, shared] });
  for (let length = 0; length < text.length; length++) expect(() => read(text.slice(0, length))).toThrow(SyntaxError);
});
