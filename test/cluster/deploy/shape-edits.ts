/** A release of a machine: its members, the code before the class, and its options. */
export interface Source {
  readonly members: string;
  readonly head?: string;
  readonly options?: unknown;
}

/** An edit between two releases. Commands and queries are expressions, in which `s` is the state. */
export interface Edit {
  readonly name: string;
  readonly before: Source | string;
  readonly command: string;
  readonly after: Source | string;
  /** Whether the edit would lose or misread data. */
  readonly isHarmful?: true;
  /** A part of the error, if the start is refused. */
  readonly refusal?: string;
  /** The release that follows the refusal's advice. Default: `after` with the code that the error shows. */
  readonly mended?: Source | string;
  /** What the release that starts must answer. */
  readonly expected: readonly [query: string, answer: unknown];
}

const order = (body = "", name = "Order") => `class ${name} { count = 2; ${body} }`;
const shop = (head: string, classes = "[Order]", more = ""): Source => ({
  head,
  members: `static classes = ${classes}; state = { orders: [] }; ${more}`,
});
const ORDERED = { before: shop(order()), command: "s.orders.push(new Order())" };
const TOTAL = { before: "state = { total: 0 };", command: "s.total += 5" };
const TWO = { before: "state = { total: 0, old: 0 };", command: "s.total += 5" };
const NESTED = { before: "state = { stats: { views: 0 } };", command: "s.stats.views += 5" };
const LISTED = { before: "state = { goods: [{ name: 'pen' }, { name: 'lamp' }] };", command: "s.goods.shift()" };
const RATES = { before: "state = { rates: new Map([['eur', { buy: 1 }]]) };", command: "s.rates.get('eur').buy = 5" };
const KEPT = ["s.total", 5] as const;
const rooms = (names: string[], more = ""): Source => ({
  members: `constructor(rooms) { this.state = { ${more} rooms: Object.fromEntries(rooms.map((name) => [name, 0])) }; }`,
  options: names,
});
const migrating = (step: string, state = "{ total: 0 }") => `version = 1; state = ${state}; migrate() { ${step} }`;
const CODEC = "{ class: URL, encode: String, decode: (text) => new URL(text) }";

/** What editors and people do to machines with a field `state`. */
// biome-ignore format: a table
export const EDITS: readonly Edit[] = [
  { name: "add a comment", ...TOTAL, after: "/* cents */ state = { total: 0 };", expected: KEPT },
  { name: "add a method", ...TOTAL, after: "state = { total: 0 }; half() { return this.state.total / 2; }", expected: ["this.half()", 2.5] },
  { name: "add a key", ...TOTAL, after: "state = { total: 0, count: 1 };", expected: ["s", { total: 5, count: 1 }] },
  { name: "add a Map", ...TOTAL, after: "state = { total: 0, ids: new Map() };", expected: ["s.total + s.ids.size", 5] },
  { name: "add a nested key", ...NESTED, after: "state = { stats: { views: 0, likes: 0 } };", expected: ["s.stats", { views: 5, likes: 0 }] },
  { name: "remove a key", ...TWO, after: "state = { total: 0 };", expected: KEPT },
  { name: "sort the keys", ...TWO, after: "state = { old: 0, total: 0 };", expected: KEPT },
  { name: "remove a key here, and add one there", before: "state = { a: { x: 0, y: 0 }, b: {} };", command: "s.a.x = 5", after: "state = { a: { x: 0 }, b: { z: 1 } };", expected: ["s.a.x + s.b.z", 6] },
  { name: "change an initial value", ...TOTAL, after: "state = { total: 100 };", expected: KEPT },
  { name: "begin with a record instead of null", before: "state = { top: null };", command: "s.top = { bid: 5 }", after: "state = { top: { bid: 0 } };", expected: ["s.top.bid", 5] },
  { name: "drop a record's prototype", before: "state = { by: {} };", command: "s.by.ada = 5", after: "state = { by: Object.create(null) };", expected: ["s.by.ada", 5] },
  { name: "extract a function", ...TOTAL, after: { head: "const initial = () => ({ total: 0 });", members: "state = initial();" }, expected: KEPT },
  { name: "move the state into the constructor", ...TOTAL, after: "constructor() { this.state = { total: 0 }; }", expected: KEPT },
  { name: "rename another field", before: "limit = 9; state = { total: 0 };", command: TOTAL.command, after: "max = 9; state = { total: 0 };", expected: KEPT },
  { name: "raise the version", ...TOTAL, after: "version = 1; state = { total: 0 };", expected: KEPT },
  { name: "rename a key, and migrate", ...TOTAL, after: migrating("this.state = { sum: this.state.total };", "{ sum: 0 }"), expected: ["s", { sum: 5 }] },
  { name: "return this.state from migrate", ...TOTAL, after: migrating("return Object.assign(this.state, { total: 6 });"), expected: ["s.total", 6] },
  { name: "migrate with a fixed date", ...TOTAL, after: migrating("this.state.until = new Date('2030-01-31').getTime();"), expected: ["s.until", Date.UTC(2030, 0, 31)] },
  { name: "migrate by adding to a new key", ...TOTAL, after: migrating("this.state.log.push(1);", "{ total: 0, log: [] }"), expected: ["s.log", [1]] },
  { name: "delete an old migrate", before: migrating(""), command: TOTAL.command, after: "version = 1; state = { total: 0 };", expected: KEPT },
  { name: "edit beside an old migrate that reads the clock", before: migrating("Date.now();"), command: TOTAL.command, after: migrating("Date.now();", "{ total: 0, count: 0 }"), expected: KEPT },
  { name: "replace a Map's entry", ...RATES, after: "state = { rates: new Map([['usd', { sell: 1 }]]) };", expected: ["s.rates.get('eur')", { buy: 5 }] },
  { name: "reorder unlike items", before: "state = { steps: [{ wait: 1 }, { mail: 'a' }] };", command: "s.steps[0].wait = 5", after: "state = { steps: [{ mail: 'a' }, { wait: 1 }] };", expected: ["s.steps", [{ wait: 5 }, { mail: "a" }]] },
  { name: "replace an optional key of an item", before: "state = { goods: [{ id: 1, sale: 1 }, { id: 2 }] };", command: "s.goods.shift()", after: "state = { goods: [{ id: 1 }, { id: 2, isNew: 1 }] };", expected: ["s.goods", [{ id: 2 }]] },
  { name: "give the items a key", ...LISTED, after: "state = { goods: [{ name: 'pen', cents: 9 }, { name: 'lamp', cents: 45 }] };", expected: ["s.goods", [{ name: "lamp" }]] },
  { name: "change options that name keys", before: rooms(["red"]), command: "s.rooms.red = 5", after: rooms(["blue"]), expected: ["s.rooms", { red: 5, blue: 0 }] },
  { name: "change those options and the code", before: rooms(["red"]), command: "s.rooms.red = 5", after: rooms(["blue"], "count: 0,"), expected: ["s.rooms", { red: 5, blue: 0 }] },
  { name: "begin with null instead of a record", before: "state = { top: { bid: 0 } };", command: "s.top.bid = 5", after: "state = { top: null };", expected: ["s.top.bid", 5] },
  { name: "add a comment beside an instance that lacks a field", before: shop(order()), command: "s.orders.push(new Order()), delete s.orders[0].count", after: shop(order("/* cents */")), expected: ["s.orders.length", 1] },
  { name: "give a class a method", ...ORDERED, after: shop(order("cents() { return this.count * 40; }")), expected: ["s.orders[0].cents()", 80] },
  { name: "give a class a field without a value", ...ORDERED, after: shop(order("note;")), expected: ["s.orders[0].count", 2] },
  { name: "remove a field of a class", ...ORDERED, after: shop("class Order {}"), expected: ["s.orders.length", 1] },
  { name: "remove a class that has no instances", before: ORDERED.before, command: "0", after: "state = { orders: [] };", expected: ["s.orders", []] },
  { name: "remove a class, and migrate", ...ORDERED, after: migrating("this.state.orders = this.state.orders.map((one) => ({ ...one }));", "{ orders: [] }"), expected: ["s.orders", [{ count: 2 }]] },
  { name: "keep instances whose field a command deletes", before: shop(order()), command: "s.orders.push(new Order()), delete s.orders[0].count", after: shop(order(), "[Order]", "void(one) { delete one.count; }"), expected: ["s.orders.length", 1] },

  // No fact tells these from harmful edits.
  { name: "remove a key, and add an unrelated one", ...TWO, after: "state = { total: 0, tags: [] };", refusal: "has lost old and gained tags", mended: "state = { total: 0, old: 0, tags: [] };", expected: KEPT },
  { name: "replace seed data in a record", before: "state = { stock: { pen: 3 } };", command: "s.stock.pen--", after: "state = { stock: { ink: 3 } };", refusal: "this.state.stock has lost pen", mended: migrating("", "{ stock: { ink: 3 } }"), expected: ["s.stock", { pen: 2, ink: 3 }] },
  { name: "add an empty migrate for later", ...TOTAL, after: "state = { total: 0 }; migrate() {}", refusal: "`version = 1`", mended: migrating(""), expected: KEPT },
  { name: "log the time in migrate", ...TOTAL, after: migrating("console.assert(new Date());"), refusal: "reads the clock", mended: migrating(""), expected: KEPT },

  ...([
    { name: "rename a key", ...TOTAL, after: "state = { revenue: 0 };", refusal: "this.state has lost total and gained revenue", expected: ["s", { revenue: 5 }] },
    { name: "rename a nested key", ...NESTED, after: "state = { stats: { 'page-views': 0 } };", refusal: "this.state.stats has lost views", expected: ["s.stats", { "page-views": 5 }] },
    { name: "rename a key, and only raise the version", ...TOTAL, after: "version = 1; state = { sum: 0 };", refusal: "`version = 1`", expected: ["s.sum", 5] },
    { name: "rename a key of all items", ...LISTED, after: "state = { goods: [{ title: 'pen' }, { title: 'lamp' }] };", refusal: "this.state.goods[i] has lost name", expected: ["s.goods", [{ title: "lamp" }]] },
    { name: "rename a key within a Map", ...RATES, after: "state = { rates: new Map([['eur', { bid: 1 }]]) };", refusal: 'this.state.rates.get("eur") has lost buy', expected: ["s.rates.get('eur')", { bid: 5 }] },
    { name: "move a key into a record", ...TOTAL, after: "state = { sums: { total: 0 } };", refusal: "lost total and gained sums", mended: migrating("this.state = { sums: { total: this.state.total } };", "{ sums: { total: 0 } }"), expected: ["s.sums.total", 5] },
    { name: "turn an array into a Map", before: "state = { users: [] };", command: "s.users.push({ id: 7 })", after: "state = { users: new Map() };", refusal: "yourKeyOf(item)", mended: migrating("this.state.users = new Map(this.state.users.map((item) => [item.id, item]));", "{ users: new Map() }"), expected: ["s.users.get(7)", { id: 7 }] },
    { name: "turn a Map into a record", before: "state = { users: new Map() };", command: "s.users.set('ada', 5).size", after: "state = { users: {} };", refusal: "was a Map", expected: ["s.users", { ada: 5 }] },
    { name: "turn an array into a Set", before: "state = [];", command: "s.push(5)", after: "state = new Set();", refusal: "is now a Set", expected: ["s.has(5)", true] },
    { name: "widen a typed array", before: "state = { hits: new Uint8Array(1) };", command: "s.hits[0] = 250", after: "state = { hits: new Uint32Array(1) };", refusal: "was a Uint8Array", expected: ["s.hits.BYTES_PER_ELEMENT * s.hits[0]", 1000] },
    { name: "turn a number into a Map", ...TOTAL, after: "state = { total: new Map() };", refusal: "this.state.total was a primitive value", mended: migrating("this.state.total = new Map([['all', this.state.total]]);", "{ total: new Map() }"), expected: ["s.total.get('all')", 5] },
    { name: "rename two keys", ...TWO, after: "state = { gone: 0, sum: 0 };", refusal: "copy each stored value", mended: migrating("this.state = { gone: this.state.old, sum: this.state.total };", "{ gone: 0, sum: 0 }"), expected: ["s.sum", 5] },
    { name: "rename a key, and change the options", before: { members: TOTAL.before, options: { fee: 1 } }, command: TOTAL.command, after: { members: "state = { revenue: 0 };", options: { fee: 2 } }, refusal: "lost total and gained revenue", expected: ["s.revenue", 5] },
    { name: "rename a class", ...ORDERED, after: shop(order("", "Purchase"), "[Purchase]"), refusal: 'static classes = { "Order": NewName }', mended: shop(order("", "Purchase"), '{ "Order": Purchase }'), expected: ["s.orders[0] instanceof Purchase", true] },
    { name: "drop a codec", before: shop("", `[${CODEC}]`), command: "s.orders.push(new URL('a:b'))", after: shop("", "[]"), refusal: "instance of URL", mended: shop("", `{ URL: ${CODEC} }`), expected: ["s.orders[0].href", "a:b"] },
    { name: "give a class a field", ...ORDERED, after: shop(order("points = 0;")), refusal: '{ class: Order, optional: ["points"] }', mended: shop(order("points = 0;"), '[{ class: Order, optional: ["points"] }]'), expected: ["s.orders[0].count", 2] },
    { name: "give a class a field that migrate forgets", ...ORDERED, after: shop(order("points = 0;"), "[Order]", "version = 1; migrate() {}"), refusal: "lacks the field points", mended: shop(order("points = 0;"), "[Order]", "version = 1; migrate() { for (const one of this.state.orders) one.points = 1; }"), expected: ["s.orders[0].points", 1] },
    { name: "add migrate, and forget the version", ...TOTAL, after: "state = { total: 0 }; migrate() { this.state.total *= 100; }", refusal: "would never run", mended: migrating("this.state.total *= 100;"), expected: ["s.total", 500] },
    { name: "return the new state from migrate", ...TOTAL, after: migrating("return { total: 500 };"), refusal: "returns an object", mended: migrating("this.state = { ...this.state, total: 500 };"), expected: ["s.total", 500] },
    { name: "read the clock in migrate", ...TOTAL, after: migrating("this.state.until = Date.now() + 1;"), refusal: "reads the clock", mended: migrating('this.state.until = Date.parse("2030-01-31");'), expected: ["s.until", Date.UTC(2030, 0, 31)] },
    { name: "draw an id in migrate", ...TOTAL, after: migrating("this.state.id = crypto.randomUUID();"), refusal: "draws a random number", mended: migrating(""), expected: KEPT },
  ] satisfies Edit[]).map((edit) => ({ ...edit, isHarmful: true as const })),
];
