// Migrations as an application's author writes them. Each case has a name, the first release's class, the second
// release's class, and the fields that the author expects. The test calls `fill()` in the first release, and gives the
// second one version 1 unless it has a version. If that has `use()`, it is called after the migration and a restart.
//
// A case may end with the text of its `warning` or its `refusal`, and with the fields that are `stored` in place of the
// expected ones. Cases are only ever added, and keep their results, except as test/compatibility/exceptions.ts says.
// biome-ignore-all lint/suspicious/noAssignInExpressions: as authors write them
// biome-ignore-all lint/suspicious/useIterableCallbackReturn: as authors write them
// biome-ignore-all lint/correctness/noUnusedFunctionParameters: as authors write them
// biome-ignore-all format: one migration a line
import { isDeepStrictEqual } from "node:util";
import _ from "lodash";
import { emit, schedule } from "../../../../src/index.ts";

// As strict as isDeepStrictEqual of Node.js 20. Later versions compare the constructors instead.
const isSame = (one, other) => Object.getPrototypeOf(one) === Object.getPrototypeOf(other) && one.id === other.id;

class Order {
  total = 0;
  customer = "";
  fill() { this.total = 30; this.customer = "Ada Byron"; }
}
class Cart {
  items = [];
  fill() { this.items.push({ id: "a", count: 0 }, { id: "b", count: 0 }, { id: "c", count: 5 }); }
  remove(item) { this.items.splice(this.items.indexOf(item), 1); }
}
class Picker extends Cart {
  selected = null;
  fill() { super.fill(); this.selected = this.items[1]; }
}
class Player {
  scores = [];
  fill() { this.scores.push(20, 90, 50); }
}
class Stock {
  counts = new Map();
  fill() { this.counts.set("Bolt", 7).set("nut", 2); }
}
class Shelf {
  bins = new Map();
  fill() { this.bins.set("a", { count: 7 }); }
}
class User {
  settings = { theme: "", tags: [] };
  fill() { this.settings.theme = "dark"; this.settings.tags.push("Red", "red"); }
}
class Offer {
  price = { amount: 0 };
  fill() { this.price.amount = 3; }
}
class Booking {
  seats = new Map([["1A", { meals: new Set(["fish"]) }]]);
  at = new Date("2030-01-01");
  notes = Object.create(null);
}
class Bookings {
  static classes = { Booking };
  bookings = [];
  fill() { this.bookings.push(new Booking()); }
}
class Team {
  users = new Map();
  fill() { this.users.set("ada", { tags: ["red", "blue"] }); }
}
class Links {
  static classes = { URL: { class: URL, encode: String, decode: (text) => new URL(text) } };
  links = [];
  fill() { this.links.push({ url: new URL("https://example.com/?page=2") }, { url: new URL("https://example.com/") }); }
}
class Money {
  constructor(cents) { this.cents = cents; }
}
class Prices {
  static classes = { Money: { class: Money, encode: ({ cents }) => ({ cents }), decode: ({ cents }) => new Money(cents) } };
  prices = [];
  fill() { this.prices.push(new Money(1), new Money(2)); }
}
/** Sloppy code, as in a CommonJS module, where a refused write does not throw. */
const rules = {
  keepValid: new Function("item", "stored", "item.count = 0; if (stored.count > 0) item.count = stored.count;"),
  withRank: new Function("items", "use", "for (const item of items) item.rank = -item.count; use(); for (const item of items) delete item.rank;"),
};
function whileRanked(items, use) {
  for (const item of items) item.rank = 1;
  use();
  for (const item of items) delete item.rank;
}
/** Counts the loops that would never end, also in a run that is undone. */
export const endless = { loops: 0 };
const isEndless = (turns) => turns > 1_000 && ++endless.loops;
const inPlace = (field) => `reads old.${field}, which is unreliable`;
const [a, b, c] = [{ id: "a", count: 0 }, { id: "b", count: 0 }, { id: "c", count: 5 }];

export default [
  // Renaming and reshaping
  ["rename a number", Order,
    class { amount = 0; customer = ""; migrate(from, old) { this.amount = old.total; } },
    { amount: 30, customer: "Ada Byron" }],
  ["split a text, with a destructured parameter", Order,
    class { total = 0; first = ""; last = ""; migrate(from, { customer }) { [this.first, this.last] = customer.split(" "); } },
    { total: 30, first: "Ada", last: "Byron" }],
  ["move all fields into a record", Order,
    class { details = {}; migrate(from, { total, customer }) { this.details = { total, customer }; } },
    { details: { total: 30, customer: "Ada Byron" } }],
  ["flatten a record", User,
    class { theme = ""; tags = []; migrate(from, old) { Object.assign(this, old.settings); } },
    { theme: "dark", tags: ["Red", "red"] }],
  ["rename a list, then change its items and add one", Cart,
    class { lines = []; migrate(from, old) { this.lines = old.items; for (const line of this.lines) line.count++; this.lines.push({ id: "d" }); } },
    { lines: [{ id: "a", count: 1 }, { id: "b", count: 1 }, { id: "c", count: 6 }, { id: "d" }] }],
  ["change a record of old, then store it under a new name", User,
    class { options = {}; migrate(from, old) { delete old.settings.theme; old.settings.tags.pop(); this.options = old.settings; } },
    { options: { tags: ["Red"] } }],
  ["turn the values of a Map into records", Stock,
    class { stocks = new Map(); migrate(from, old) { for (const [item, count] of old.counts) this.stocks.set(item, { count }); } },
    { stocks: new Map([["Bolt", { count: 7 }], ["nut", { count: 2 }]]) }],
  ["turn a list into a Map of the same name", Cart,
    class { items = new Map(); migrate(from, old) { this.items = new Map(old.items.map((item) => [item.id, item])); } },
    { items: new Map([["a", a], ["b", b], ["c", c]]) }],
  ["add defaults to a record", User,
    class extends User { migrate(from, old) { this.settings = { size: 12, ...old.settings }; this.settings.tags.push("new"); } },
    { settings: { size: 12, theme: "dark", tags: ["Red", "red", "new"] } }],
  ["add a property to each item, through this", Shelf,
    class extends Shelf { migrate() { for (const bin of this.bins.values()) bin.reserved = 0; } },
    { bins: new Map([["a", { count: 7, reserved: 0 }]]) }],

  // Reading old after this has changed
  ["empty a Map, and refill it", Stock,
    class extends Stock { migrate(from, old) { this.counts.clear(); for (const [item, n] of old.counts) this.counts.set(item.toLowerCase(), n); } },
    { counts: new Map([["bolt", 7], ["nut", 2]]) }],
  ["empty a list, and refill it", Cart,
    class extends Cart { migrate(from, old) { this.items.length = 0; for (const item of old.items) if (item.count > 0) this.items.push(item); } },
    { items: [c] }],
  ["replace a list within a record, and refill it", User,
    class extends User { migrate(from, old) { this.settings.tags = []; for (const name of old.settings.tags) this.settings.tags.push({ name }); } },
    { settings: { theme: "dark", tags: [{ name: "Red" }, { name: "red" }] } }, { warning: inPlace("settings") }],
  ["refill a list within a record, without duplicates", User,
    class extends User { migrate(from, old) {
      this.settings.tags.length = 0;
      for (const tag of old.settings.tags) if (!this.settings.tags.includes(tag.toLowerCase())) this.settings.tags.push(tag.toLowerCase());
    } },
    { settings: { theme: "dark", tags: ["red"] } }, { warning: inPlace("settings") }],
  ["swap two properties of a record", class { place = {}; fill() { this.place = { lat: 13, lon: 52 }; } },
    class { place = {}; migrate(from, old) { this.place.lat = old.place.lon; this.place.lon = old.place.lat; } },
    { place: { lat: 52, lon: 13 } }, { warning: inPlace("place") }],
  ["convert a record, and note its former value", Offer,
    class extends Offer { euros = 0; migrate(from, old) { this.price.amount *= 100; this.euros = old.price.amount; } },
    { price: { amount: 300 }, euros: 3 }, { warning: inPlace("price") }],
  ["convert each item, and note its former value", Shelf,
    class extends Shelf { migrate(from, old) { for (const [id, bin] of this.bins) { bin.count *= 12; bin.dozens = old.bins.get(id).count; } } },
    { bins: new Map([["a", { count: 84, dozens: 7 }]]) }, { warning: inPlace("bins") }],
  ["replace a list within each item, and refill it", class { users = new Map(); fill() { this.users.set("ada", { tags: ["Red"] }); } },
    class { users = new Map(); migrate(from, old) {
      for (const [id, user] of this.users) { user.tags = []; for (const tag of old.users.get(id).tags) user.tags.push(tag.toLowerCase()); }
    } },
    { users: new Map([["ada", { tags: ["red"] }]]) }, { warning: inPlace("users") }],
  ["extend a list within each item, while looping over old", class { users = new Map(); fill() { this.users.set("ada", { tags: ["Red"] }); } },
    class { users = new Map(); migrate(from, old) {
      for (const [id, user] of this.users) for (const tag of old.users.get(id).tags) {
        if (isEndless(user.tags.length)) return;
        user.tags.push(tag.toLowerCase());
      }
    } },
    { users: new Map([["ada", { tags: ["Red", "red"] }]]) }, { warning: inPlace("users") }],
  ["remove items, and count how many", Cart,
    class extends Cart { removed = 0; migrate(from, old) { this.items.splice(0, 2); this.removed = old.items.length - this.items.length; } },
    { items: [c], removed: 2 }],
  ["keep a backup of a record, then change the record", Offer,
    class extends Offer { backup = null; migrate(from, old) { this.backup = old.price; this.price.amount *= 100; } },
    { price: { amount: 300 }, backup: { amount: 3 } }, { warning: inPlace("price") }],
  ["keep a backup of a list, then shorten the list", Player,
    class extends Player { backup = []; migrate(from, old) { this.backup = old.scores; this.scores.splice(0, 2); } },
    { scores: [50], backup: [20, 90, 50] }],
  ["keep a backup of a list, then change its items", Cart,
    class extends Cart { backup = []; migrate(from, old) { this.backup = old.items; for (const item of this.items) delete item.count; } },
    { items: [{ id: "a" }, { id: "b" }, { id: "c" }], backup: [a, b, c] }, { warning: inPlace("items") }],
  ["move a date, and keep the former one", class { due = null; fill() { this.due = new Date("2030-01-01"); } },
    class { due = null; firstDue = null; migrate(from, old) { this.due.setUTCDate(15); this.firstDue = old.due; } },
    { due: new Date("2030-01-15"), firstDue: new Date("2030-01-01") }, { warning: inPlace("due") }],

  // Finding the items of old in this
  ["remove items with indexOf, while looping over old", Cart,
    class extends Cart { migrate(from, old) { for (const item of old.items) if (item.count === 0) this.items.splice(this.items.indexOf(item), 1); } },
    { items: [c] }],
  ["remove items with a method of the class", Cart,
    class extends Cart { migrate(from, old) { for (const item of old.items.filter(({ count }) => count === 0)) this.remove(item); } },
    { items: [c] }],
  ["remove an item through a variable", Cart,
    class extends Cart { migrate(from, old) { const { items } = this; items.splice(items.indexOf(old.items.find(({ id }) => id === "a")), 1); } },
    { items: [b, c] }],
  ["move items to a second list, with includes", Cart,
    class extends Cart { wishes = []; migrate(from, old) {
      const empty = old.items.filter(({ count }) => count === 0);
      this.items = this.items.filter((item) => !empty.includes(item));
      this.wishes = empty;
    } },
    { items: [c], wishes: [a, b] }],
  ["remove the first item, with !==", Cart,
    class extends Cart { migrate(from, old) { this.items = this.items.filter((item) => item !== old.items[0]); } },
    { items: [b, c] }],
  ["replace a reference by a position", Picker,
    class extends Cart { position = -1; migrate(from, old) { this.position = this.items.indexOf(old.selected); } },
    { items: [a, b, c], position: 1 }],
  ["mark the item that a kept field refers to", Picker,
    class extends Picker { migrate(from, old) { for (const item of this.items) if (item === old.selected) item.count = 1; } },
    { items: [a, { id: "b", count: 1 }, c], selected: { id: "b", count: 1 } }, { warning: inPlace("selected") }],
  ["replace a Set of items by a flag", class extends Cart { gifts = new Set(); fill() { super.fill(); this.gifts.add(this.items[2]); } },
    class extends Cart { migrate(from, old) { for (const item of this.items) if (old.gifts.has(item)) item.isGift = true; } },
    { items: [a, b, { ...c, isGift: true }] }],

  // Shared references
  ["add a Map of the list's items, and change one later", Cart,
    class extends Cart { byId = new Map(); migrate(from, old) { for (const item of old.items) this.byId.set(item.id, item); } use() { this.byId.get("c").count++; } },
    { items: [a, b, { id: "c", count: 6 }], byId: new Map([["a", a], ["b", b], ["c", { id: "c", count: 6 }]]) }],
  ["give a kept record a second name, and change it later", Offer,
    class extends Offer { cost = null; migrate(from, old) { this.cost = old.price; } use() { this.cost.amount++; } },
    { price: { amount: 4 }, cost: { amount: 4 } }],
  ["note whether two fields are one record", class { home = {}; billing = {}; fill() { this.billing = this.home = { city: "Ulm" }; } },
    class { home = {}; isSame = false; migrate(from, old) { this.isSame = old.billing === old.home; } },
    { home: { city: "Ulm" }, isSame: true }],
  ["split a list, and change the items of both parts", Cart,
    class extends Cart { wishes = []; migrate(from, old) {
      for (const item of this.items) item.id = item.id.toUpperCase();
      this.wishes = old.items.filter(({ count }) => count === 0);
      this.items = this.items.filter(({ count }) => count > 0);
      for (const wish of this.wishes) delete wish.count;
    } },
    { items: [{ id: "C", count: 5 }], wishes: [{ id: "A" }, { id: "B" }] }, { warning: inPlace("items") }],

  // Changing old
  ["change the items through old", Cart,
    class extends Cart { migrate(from, old) { for (const item of old.items) item.count++; } },
    { items: [{ id: "a", count: 1 }, { id: "b", count: 1 }, { id: "c", count: 6 }] }, { warning: inPlace("items") }],
  ["change the values of a Map through old, and add an entry through this", Shelf,
    class extends Shelf { migrate(from, old) { for (const bin of old.bins.values()) bin.count *= 12; this.bins.set("spare", { count: 0 }); } },
    { bins: new Map([["a", { count: 84 }], ["spare", { count: 0 }]]) }, { warning: inPlace("bins") }],
  ["push through old", Player,
    class extends Player { migrate(from, old) { old.scores.push(0); } },
    { scores: [20, 90, 50, 0] }, { warning: inPlace("scores") }],
  ["set a property of a record through old", Offer,
    class extends Offer { migrate(from, { price }) { price.currency ??= "EUR"; } },
    { price: { amount: 3, currency: "EUR" } }, { warning: inPlace("price") }],
  ["sort a list of old, and store it again", Player,
    class extends Player { migrate(from, old) { this.scores = old.scores.sort((x, y) => x - y); } },
    { scores: [20, 50, 90] }],
  ["sort a list of old, to find its maximum", Player,
    class extends Player { best = 0; migrate(from, old) { this.best = old.scores.sort((x, y) => y - x)[0]; } },
    { scores: [20, 90, 50], best: 90 },
    { warning: inPlace("scores"), stored: { scores: [90, 50, 20], best: 90 } }],
  ["start a second list from the first, and add to it", Player,
    class extends Player { season = []; migrate(from, old) { this.season = old.scores; this.season.push(0); } },
    { scores: [20, 90, 50], season: [20, 90, 50, 0] },
    { warning: inPlace("scores"), stored: { scores: [20, 90, 50, 0], season: [20, 90, 50, 0] } }],

  // Two steps in one migration
  ["a later step reads this", Order,
    class { static version = 2; cents = 0; tax = 0; migrate(from, old) { if (from < 1) this.cents = old.total * 100; if (from < 2) this.tax = this.cents / 10; } },
    { cents: 3000, tax: 300 }],
  ["a later step reads the items of old", Cart,
    class extends Cart { static version = 2; pieces = 0; migrate(from, old) {
      if (from < 1) for (const item of this.items) item.count *= 12;
      if (from < 2) this.pieces = old.items.reduce((sum, { count }) => sum + count, 0);
    } },
    { items: [a, b, { id: "c", count: 60 }], pieces: 60 },
    { warning: inPlace("items"), stored: { items: [a, b, { id: "c", count: 60 }], pieces: 5 } }],
  ["a later step reads a record of old", Offer,
    class extends Offer { static version = 2; tax = 0; migrate(from, old) { if (from < 1) this.price.amount *= 100; if (from < 2) this.tax = old.price.amount / 10; } },
    { price: { amount: 300 }, tax: 30 },
    { warning: inPlace("price"), stored: { price: { amount: 300 }, tax: 0.3 } }],
  ["a later step reads a number of old", Order,
    class extends Order { static version = 2; tax = 0; migrate(from, old) { if (from < 1) this.total *= 100; if (from < 2) this.tax = old.total / 10; } },
    { total: 3000, customer: "Ada Byron", tax: 300 },
    { warning: "reads old.total, which has the value from before", stored: { total: 3000, customer: "Ada Byron", tax: 3 } }],

  // The same needs, with other collections and spellings
  ["remove the values of a Map by identity", Shelf,
    class extends Shelf { migrate(from, old) { const gone = [...old.bins.values()]; for (const [id, bin] of this.bins) if (gone.some((one) => one === bin)) this.bins.delete(id); } },
    { bins: new Map() }],
  ["remove a pair by identity", class { points = []; fill() { this.points.push([0, 0], [1, 2]); } },
    class { points = []; migrate(from, old) { this.points = this.points.filter((point) => point !== old.points[0]); } },
    { points: [[1, 2]] }],
  ["move an item between the lists of a Map", class { lanes = new Map(); fill() { this.lanes.set("todo", [{ id: "a" }, { id: "b" }]).set("done", []); } },
    class { lanes = new Map(); migrate(from, old) {
      const todo = this.lanes.get("todo");
      this.lanes.get("done").push(...todo.splice(todo.indexOf(old.lanes.get("todo")[0]), 1));
    } },
    { lanes: new Map([["todo", [{ id: "b" }]], ["done", [{ id: "a" }]]]) }, { warning: inPlace("lanes") }],
  ["throw unless an item is found", Cart,
    class extends Cart { migrate(from, old) { this.items.find((item) => item === old.items[0]).count = 1; } },
    { items: [{ id: "a", count: 1 }, b, c] }, { warning: inPlace("items") }],
  ["throw if an item is found", Cart,
    class extends Cart { migrate(from, old) { if (this.items[0] === old.items[0]) throw new Error("shared"); } },
    { items: [a, b, c] }, { warning: inPlace("items") }],
  ["remove the items of one field, and convert those of another", class extends Cart { bins = []; fill() { super.fill(); this.bins.push({ count: 7 }); } },
    class extends Cart { bins = []; migrate(from, old) { this.remove(old.items[0]); this.bins[0].count *= 12; this.bins[0].dozens = old.bins[0].count; } },
    { items: [b, c], bins: [{ count: 84, dozens: 7 }] }, { warning: inPlace("bins") }],
  ["remove items in a helper that takes old", Cart,
    class extends Cart { migrate(from, old) { this.clean(old); } clean({ items }) { this.remove(items[0]); } },
    { items: [b, c] }],
  ["remove from a list within a record, while looping over old", User,
    class extends User { migrate(from, old) { for (const tag of old.settings.tags) this.settings.tags.splice(this.settings.tags.indexOf(tag), 1); } },
    { settings: { theme: "dark", tags: [] } },
    { warning: inPlace("settings"), stored: { settings: { theme: "dark", tags: ["red"] } } }],
  ["find an item that a field shares, which is not read from old", Picker,
    class extends Picker { position = -1; migrate(from, old) { this.items[0].count++; this.position = old.items.indexOf(this.selected); } },
    { items: [{ id: "a", count: 1 }, b, c], selected: b, position: 1 }, { warning: inPlace("items") }],
  ["extend a renamed list that the entry of a Map shares",
    class { list = []; lists = new Map(); fill() { for (let at = 0; at < 500; at++) this.lists.set(at, { list: at === 0 ? this.list : [] }); } },
    class { renamed = []; lists = new Map(); migrate(from, old) { this.renamed = old.list; this.renamed.push(1); } use() { this.lists = this.lists.get(0); } },
    { renamed: [1], lists: { list: [1] } }],
  ["empty a list in a record that two fields share", class extends User { same = null; fill() { super.fill(); this.same = this.settings; } },
    class extends User { same = null; migrate(from, old) { this.settings.tags.length = 0; this.settings.tags.push(...old.settings.tags); } },
    { settings: { theme: "dark", tags: ["Red", "red"] }, same: { theme: "dark", tags: ["Red", "red"] } },
    { warning: inPlace("settings"), stored: { settings: { theme: "dark", tags: [] }, same: { theme: "dark", tags: [] } } }],
  ["replace a list in a renamed record, and refill it", User,
    class { options = {}; migrate(from, old) { this.options = old.settings; this.options.tags = []; this.options.tags.push(...old.settings.tags); } },
    { options: { theme: "dark", tags: ["Red", "red"] } },
    { warning: "empty in old.settings too", stored: { options: { theme: "dark", tags: [] } } }],
  ["a step that does not run reads old", Offer,
    class extends Offer { static version = 2; migrate(from, old) { if (from < 0) this.euros = old.price.amount; this.price.amount *= 100; } },
    { price: { amount: 300 } }],

  // Writes that restore the former value
  ["reset each item, and take a valid value from old", Cart,
    class extends Cart { migrate(from, old) { this.items.forEach((item, at) => { item.count = 0; if (old.items[at].count > 0) item.count = old.items[at].count; }); } },
    { items: [a, b, c] }, { warning: inPlace("items") }],
  ["refill rows that are clean", class { rows = []; fill() { this.rows.push([1, 2], [3]); } },
    class { rows = []; migrate(from, old) { this.rows.forEach((row, at) => { row.length = 0; row.push(...old.rows[at].filter(Boolean)); }); } },
    { rows: [[1, 2], [3]] }, { warning: inPlace("rows") }],
  ["rewrite a Set within each item that is clean", class { users = []; fill() { this.users.push({ tags: new Set(["red"]) }); } },
    class { users = []; turns = 0; migrate(from, old) {
      for (const tag of old.users[0].tags) if (++this.turns < 1_000 && this.users[0].tags.delete(tag)) this.users[0].tags.add(tag.toLowerCase());
    } },
    { users: [{ tags: new Set(["red"]) }], turns: 1 }, { warning: inPlace("users") }],
  ["refill a long Map within an item that is clean",
    class { sites = new Map(); fill() { this.sites.set("a", { counts: new Map(Array.from({ length: 900 }, (_, at) => [at, at])) }); } },
    class { sites = new Map(); migrate(from, old) {
      const { counts } = this.sites.get("a");
      counts.clear();
      for (const [key, count] of old.sites.get("a").counts) counts.set(key, count);
    } use() { this.sites = this.sites.get("a").counts.size; } },
    { sites: 900 }, { warning: inPlace("sites") }],
  ["mark the items that were chosen from old", Cart,
    class extends Cart { migrate(from, old) { const full = new Set(old.items.filter(({ count }) => count > 0)); for (const item of this.items) if (full.has(item)) item.isFull = true; } },
    { items: [a, b, { ...c, isFull: true }] }, { warning: inPlace("items") }],

  // Writes that restore the former value, and do not throw if they are refused
  ["reset each item in sloppy code, and take a valid value from old", Cart,
    class extends Cart { migrate(from, old) { this.items.forEach((item, at) => rules.keepValid(item, old.items[at])); } },
    { items: [a, b, c] }, { warning: inPlace("items") }],
  ["refill a clean list within each item, within a try", Team,
    class extends Team { migrate(from, old) {
      for (const [id, { tags }] of this.users) try { tags.length = 0; for (const tag of old.users.get(id).tags) tags.push(tag.toLowerCase()); } catch {}
    } },
    { users: new Map([["ada", { tags: ["red", "blue"] }]]) }, { warning: inPlace("users") }],
  ["rename the clean keys of a Map within an item, within a try", class { sites = []; fill() { this.sites.push({ counts: new Map([["bolt", 7]]) }); } },
    class { sites = []; migrate(from, old) {
      const { counts } = this.sites[0];
      let turns = 0;
      for (const [key, count] of old.sites[0].counts) try { if (isEndless(turns++)) return; counts.delete(key); counts.set(key.toLowerCase(), count); } catch {}
    } },
    { sites: [{ counts: new Map([["bolt", 7]]) }] }, { warning: inPlace("sites") }],
  ["refill a clean typed array within each item", class { days = []; fill() { this.days.push({ samples: Uint8Array.of(1, 2) }); } },
    class { days = []; migrate(from, old) { this.days.forEach(({ samples }, at) => samples.fill(0).set(old.days[at].samples.filter((n) => n < 100))); } },
    { days: [{ samples: Uint8Array.of(1, 2) }] }, { warning: inPlace("days") }],
  ["refill a clean item that has its own encoding", Links,
    class extends Links { migrate(from, old) {
      this.links.forEach(({ url }, at) => { url.search = ""; url.search = old.links[at].url.search; });
    } use() { this.links = this.links.map(({ url }) => url.search); } },
    { links: ["?page=2", ""] }, { warning: inPlace("links") }],
  ["give the items a property for a while, and copy those of old", Cart,
    class extends Cart { backup = []; migrate(from, old) {
      for (const item of this.items) item.rank = -item.count;
      this.items.sort((x, y) => x.rank - y.rank);
      this.backup = old.items.map((item) => ({ ...item }));
      for (const item of this.items) delete item.rank;
    } },
    { items: [c, a, b], backup: [a, b, c] }, { warning: inPlace("items") }],
  ["reset each sealed item, and take a valid value from old", class { items = []; fill() { this.items.push(Object.seal({ count: 5 })); } },
    class { items = []; migrate(from, old) { this.items[0].count = 0; this.items[0].count = old.items[0].count; } },
    { items: [{ count: 5 }] }, { warning: inPlace("items") }],

  // Finding the items of old in this, in ways that a probe must not disturb
  ["remove by identity an item that holds a value with its own encoding", Links,
    class extends Links { migrate(from, old) { this.links = this.links.filter((link) => link !== old.links[0]); } use() { this.links = this.links.length; } },
    { links: 1 }],
  ["remove by identity an item whose encoding is a record", Prices,
    class extends Prices { migrate(from, old) { this.prices = this.prices.filter((price) => price !== old.prices[0]); } use() { this.prices = this.prices.length; } },
    { prices: 1 }],
  ["find an item by identity, and change a value with its own encoding", Links,
    class extends Links { migrate(from, old) { for (const link of this.links) if (link === old.links[0]) link.url.search = ""; } use() { this.links = this.links[0].url.search; } },
    { links: "" },
    { warning: inPlace("links"), stored: { links: "?page=2" } }],
  ["remove by identity an item that holds a typed array", class { files = []; fill() { this.files.push({ hash: Uint8Array.of(1) }, { hash: Uint8Array.of(2) }); } },
    class { files = []; migrate(from, old) { this.files = this.files.filter((file) => file !== old.files[0]); } },
    { files: [{ hash: Uint8Array.of(2) }] }],
  ["remove items by identity, and emit each", Cart,
    class extends Cart { migrate(from, old) { for (const item of old.items) if (item.count === 0) { emit({ removed: item }); this.remove(item); } } },
    { items: [c] }],
  ["remove an item by identity, and correct items that are clean", Cart,
    class extends Cart { migrate(from, old) { this.remove(old.items[0]); for (const item of this.items) item.count = Math.abs(item.count); } },
    { items: [b, c] },
    { warning: inPlace("items"), stored: { items: [a, b] } }],

  // A list within a record that is searched
  ["remove a tag, then add defaults from old", User,
    class extends User { migrate(from, old) { this.settings.tags.splice(this.settings.tags.indexOf("Red"), 1); this.settings = { size: 12, ...old.settings }; } },
    { settings: { size: 12, theme: "dark", tags: ["red"] } }, { warning: inPlace("settings") }],
  ["remove the only role, then add defaults from old", class { access = {}; fill() { this.access = { roles: ["admin"] }; } },
    class { access = {}; migrate(from, old) { this.access.roles.splice(this.access.roles.indexOf("admin"), 1); this.access = { level: 1, ...old.access }; } },
    { access: { level: 1, roles: [] } }, { warning: inPlace("access") }],
  ["move cards until old has none", class { board = {}; fill() { this.board = { cards: [{ id: "a" }] }; } },
    class { board = {}; log = []; migrate(from, { board }) {
      for (let card; (card = board.cards[0]) && !isEndless(this.log.length); this.log.push(card.id)) this.board.cards.splice(this.board.cards.indexOf(card), 1);
    } },
    { board: { cards: [] }, log: ["a"] }, { warning: inPlace("board") }],
  ["empty a list for good, and read the rest of its record from old", User,
    class extends User { theme = ""; migrate(from, old) { if (this.settings.tags.includes("red")) this.settings.tags = []; this.theme = old.settings.theme; } },
    { settings: { theme: "dark", tags: [] }, theme: "dark" }, { warning: inPlace("settings") }],
  ["empty a list for good, then add defaults from old", User,
    class extends User { migrate(from, old) { if (this.settings.tags.includes("red")) this.settings.tags = []; this.settings = { size: 12, ...old.settings }; } },
    { settings: { size: 12, theme: "dark", tags: [] } },
    { warning: inPlace("settings"), stored: { settings: { size: 12, theme: "dark", tags: ["Red", "red"] } } }],
  ["convert a record that is searched, and note its former value", User,
    class extends User { former = ""; migrate(from, old) { if (this.settings.tags.includes("red")) this.settings.theme = "red"; this.former = old.settings.theme; } },
    { settings: { theme: "red", tags: ["Red", "red"] }, former: "dark" },
    { warning: inPlace("settings"), stored: { settings: { theme: "red", tags: ["Red", "red"] }, former: "red" } }],

  // Changing items through both sides
  ["convert each item, and note its former value without the id", Shelf,
    class extends Shelf { migrate(from, old) { for (const [id, bin] of this.bins) { bin.count *= 12; const before = old.bins.get(id); delete before.id; before.unit = "dozen"; bin.before = { ...before }; } } },
    { bins: new Map([["a", { count: 84, before: { count: 7, unit: "dozen" } }]]) },
    { warning: inPlace("bins"), stored: { bins: new Map([["a", { count: 84, unit: "dozen", before: { count: 84, unit: "dozen" } }]]) } }],
  ["extend a list within each item, while looping over it sorted in old", Team,
    class extends Team { migrate(from, old) {
      for (const [id, { tags }] of this.users) for (const tag of old.users.get(id).tags.sort()) if (isEndless(tags.push(`#${tag}`))) return;
    } },
    { users: new Map([["ada", { tags: ["red", "blue", "#blue", "#red"] }]]) }, { refusal: "through both" }],
  ["split a Map, and extend a list within the items of both parts", Team,
    class extends Team { admins = []; migrate(from, old) {
      for (const user of this.users.values()) user.logins = 0;
      this.admins = [...old.users.values()];
      for (const admin of this.admins) admin.level = admin.tags.push("admin");
      this.users.clear();
    } },
    { users: new Map(), admins: [{ tags: ["red", "blue", "admin"], logins: 0, level: 3 }] }, { warning: inPlace("users") }],

  // Replacing a field as a whole
  ["filter a list of old, then change its items", Cart,
    class extends Cart { migrate(from, old) { this.items = old.items.filter(({ count }) => count > 0); for (const item of this.items) item.count *= 12; } },
    { items: [{ id: "c", count: 60 }] }],
  ["remove a score, then replace the list from old", Player,
    class extends Player { migrate(from, old) { this.scores.splice(this.scores.indexOf(90), 1); this.scores = old.scores.map((points) => ({ points })); } },
    { scores: [{ points: 20 }, { points: 50 }] },
    { warning: inPlace("scores"), stored: { scores: [{ points: 20 }, { points: 90 }, { points: 50 }] } }],
  ["keep a frozen old", Order,
    class { cents = 0; original = null; migrate(from, old) { delete old.padding; this.original = Object.freeze(old); this.cents = old.total * 100; } },
    { cents: 3000, original: { total: 30, customer: "Ada Byron" } }],

  // Writes that leave no trace in a comparison
  ["give the items a property for a while, in sloppy code", Cart,
    class extends Cart { backup = []; migrate(from, old) { rules.withRank(this.items, () => { this.backup = old.items.map((item) => ({ ...item })); }); } },
    { items: [a, b, c], backup: [a, b, c] }, { warning: inPlace("items") }],
  ["extend a list within an item for a while", Team,
    class extends Team { before = 0; migrate(from, old) { const { tags } = this.users.get("ada"); tags.push("new"); this.before = old.users.get("ada").tags.length; tags.pop(); } },
    { users: new Map([["ada", { tags: ["red", "blue"] }]]), before: 2 }, { warning: inPlace("users") }],
  ["reset each sealed item in sloppy code", class { items = []; fill() { this.items.push(Object.seal({ count: 5 })); } },
    class { items = []; migrate(from, old) { rules.keepValid(this.items[0], old.items[0]); } },
    { items: [{ count: 5 }] }, { warning: inPlace("items") }],
  ["reset a record, and take a valid value from old", Offer,
    class extends Offer { migrate(from, old) { this.price.amount = 0; if (old.price.amount > 0) this.price.amount = old.price.amount; } },
    { price: { amount: 3 } }, { warning: inPlace("price") }],
  ["convert a record of old for a while", Offer,
    class extends Offer { text = ""; migrate(from, { price }) { price.amount *= 100; this.text = JSON.stringify(price); price.amount /= 100; } },
    { price: { amount: 3 }, text: '{"amount":300}' }, { warning: inPlace("price") }],
  ["convert a record that is searched for a while", User,
    class extends User { former = ""; migrate(from, old) {
      if (this.settings.tags.includes("red")) this.settings.theme = "red";
      this.former = old.settings.theme;
      this.settings.theme = "dark";
    } },
    { settings: { theme: "dark", tags: ["Red", "red"] }, former: "dark" },
    { warning: inPlace("settings"), stored: { settings: { theme: "dark", tags: ["Red", "red"] }, former: "red" } }],
  ["reset the items of one field, and remove one of another", class extends Cart { bins = []; fill() { super.fill(); this.bins.push({ count: 7 }); } },
    class extends Cart { bins = []; migrate(from, old) { rules.keepValid(this.bins[0], old.bins[0]); this.remove(old.items[0]); } },
    { items: [b, c], bins: [{ count: 7 }] }, { warning: inPlace("bins") }],

  // More uses that a probe must not disturb
  ["read a record of old, and keep the field", User,
    class extends User { theme = ""; migrate(from, old) { this.theme = old.settings.theme; } },
    { settings: { theme: "dark", tags: ["Red", "red"] }, theme: "dark" }],
  ["remove an item by identity, and pass it on", Bookings,
    class extends Bookings { migrate(from, old) {
      const [gone] = old.bookings;
      emit(gone);
      schedule(this, "load", { in: 3_600_000 }, gone);
      if (!(gone instanceof Booking) || !(gone.seats instanceof Map) || !structuredClone(gone).seats.has("1A")) throw new Error("disturbed");
      this.bookings = this.bookings.filter((booking) => booking !== gone);
    } },
    { bookings: [] }],
  ["find an item by identity, and change it although it is sealed", class { items = []; fill() { this.items.push(Object.seal({ count: 5 })); } },
    class { items = []; migrate(from, old) { for (const item of this.items) if (item === old.items[0]) item.count = 0; } },
    { items: [{ count: 0 }] },
    { warning: inPlace("items"), stored: { items: [{ count: 5 }] } }],
  ["throw unless an item is found, and remove it", Cart,
    class extends Cart { migrate(from, old) { if (!this.items.some((item) => item === old.items[0])) throw new Error("missing"); this.remove(old.items[0]); } },
    { items: [b, c] }, { warning: inPlace("items") }],
  ["shorten a list within each item, while looping over it sorted in old", Team,
    class extends Team { migrate(from, old) { for (const [id, { tags }] of this.users) for (const _ of old.users.get(id).tags.sort()) tags.pop(); } },
    { users: new Map([["ada", { tags: [] }]]) }, { refusal: "through both" }],
  ["keep a frozen old within a frozen record", Order,
    class { audit = null; migrate(from, old) { delete old.padding; this.audit = Object.freeze({ from, before: Object.freeze(old) }); } },
    { audit: { from: 0, before: { total: 30, customer: "Ada Byron" } } }],
  ["keep a sealed old, and change it later", Order,
    class { original = null; migrate(from, old) { delete old.padding; this.original = Object.seal(old); } use() { this.original.total++; } },
    { original: { total: 31, customer: "Ada Byron" } }],
  ["remove an item by identity, and clone it with lodash", Bookings,
    class extends Bookings { seats = 0; migrate(from, old) {
      const [gone] = old.bookings;
      this.seats = _.cloneDeep(gone).seats.size;
      this.bookings = this.bookings.filter((booking) => booking !== gone);
    } },
    { bookings: [], seats: 1 }],
  ["change the items of old, and replace the field by them", Cart,
    class extends Cart { migrate(from, old) { this.items = old.items.slice(2).map((item) => Object.assign(item, { count: 6 })); } },
    { items: [{ id: "c", count: 6 }] }],
  ["refill an item that is strictly equal to a literal", Cart,
    class extends Cart { migrate(from, old) {
      if (!isDeepStrictEqual(this.items[2], c)) return;
      this.items[2].count = 0;
      this.items[2].count += old.items[2].count;
    } },
    { items: [{ id: "a", count: 0 }, b, c] },
    { warning: inPlace("items") }],
  ["refill an item that a helper finds strictly equal to a literal", Cart,
    class extends Cart { migrate(from, old) {
      if (!isSame(this.items[2], c)) return;
      this.items[2].count = 0;
      this.items[2].count += old.items[2].count;
    } },
    { items: [{ id: "a", count: 0 }, b, c] },
    { warning: inPlace("items") }],
  ["remove an item by identity that is strictly equal to a literal", Cart,
    class extends Cart { migrate(from, old) {
      const gone = old.items.find((item) => isDeepStrictEqual(item, c));
      this.items = this.items.filter((item) => item !== gone);
    } },
    { items: [{ id: "a", count: 0 }, b] }],
  ["remove an item by identity that a helper finds strictly equal, and note its id", Cart,
    class extends Cart { note = ""; migrate(from, old) {
      const gone = old.items.find((item) => isSame(item, c));
      this.note = gone.id;
      this.items = this.items.filter((item) => item !== gone);
    } },
    { items: [a, b], note: "c" }],
  ["refill each item that is an instance of Object", Cart,
    class extends Cart { migrate(from, old) { for (const [at, item] of this.items.entries()) if (item instanceof Object) rules.keepValid(item, old.items[at]); } },
    { items: [a, b, c] }, { warning: inPlace("items") }],
  ["refill a list within an item, if a helper finds it strictly equal", Team,
    class extends Team { migrate(from, old) {
      const { tags } = this.users.get("ada");
      if (isSame(tags, [...tags])) tags.splice(0);
      if (tags.length === 0) tags.push(...old.users.get("ada").tags);
    } },
    { users: new Map([["ada", { tags: ["red", "blue"] }]]) }, { warning: inPlace("users") }],
  ["refill a Set within an item, if it is strictly equal to a literal", Bookings,
    class extends Bookings { migrate(from, old) {
      const { meals } = this.bookings[0].seats.get("1A");
      if (!isDeepStrictEqual(meals, new Set(["fish"]))) return;
      meals.clear();
      for (const meal of old.bookings[0].seats.get("1A").meals) meals.add(meal);
    } },
    { bookings: [new Booking()] }, { warning: inPlace("bookings") }],
  ["reset a Date within an item, and take it from old", Bookings,
    class extends Bookings { migrate(from, old) { const { at } = this.bookings[0]; at.setTime(0); at.setTime(old.bookings[0].at.getTime()); } },
    { bookings: [new Booking()] }, { warning: inPlace("bookings") }],
  ...[["isDeepStrictEqual", isDeepStrictEqual], ["lodash", _.isEqual]].map(([name, isEqual]) =>
    [`remove an item with a Map and a Date by identity, which ${name} finds`, Bookings,
      class extends Bookings { seats = 0; migrate(from, old) {
        const gone = old.bookings.find((booking) => isEqual(booking, new Booking()));
        this.seats = gone.seats.size;
        this.bookings = this.bookings.filter((booking) => booking !== gone);
      } },
      { bookings: [], seats: 1 }]),
  ["mark the items with a symbol for a while", Cart,
    class extends Cart { backup = []; migrate(from, old) {
      const mark = Symbol();
      for (const item of this.items) item[mark] = true;
      this.backup = old.items.map((item) => ({ ...item }));
      for (const item of this.items) Reflect.deleteProperty(item, mark);
    } },
    { items: [a, b, c], backup: [a, b, c] }, { warning: inPlace("items") }],
  ["give the items a default for a while, and count those of old that lack it", Cart,
    class extends Cart { lacking = 0; migrate(from, old) {
      for (const item of this.items) item.unit ??= "kg";
      this.lacking = old.items.filter((item) => !("unit" in item)).length;
      for (const item of this.items) if (item.unit === "kg") delete item.unit;
    } },
    { items: [a, b, c], lacking: 3 }, { warning: inPlace("items") }],
  ["remove an item by identity, and tell its collections by their methods", Bookings,
    class extends Bookings { kinds = []; migrate(from, old) {
      const [gone] = old.bookings;
      this.kinds = [typeof gone.seats.set, typeof gone.at.setTime];
      this.bookings = this.bookings.filter((booking) => booking !== gone);
    } },
    { bookings: [], kinds: ["function", "function"] }],
  ["give a record a property for a while", Offer,
    class extends Offer { text = ""; migrate(from, old) { this.price.unit = "EUR"; this.text = JSON.stringify(old.price); delete this.price.unit; } },
    { price: { amount: 3 }, text: '{"amount":3}' }, { warning: inPlace("price") }],
  ["replace an item by that of old with a new property, and remove an equal one of another field",
    class extends Cart { bins = []; fill() { super.fill(); this.bins.push({ count: 7 }); } },
    class extends Cart { bins = []; migrate(from, old) {
      this.bins[0] = Object.assign(old.bins[0], { unit: "kg" });
      this.remove(old.items.find((item) => isDeepStrictEqual(item, c)));
    } },
    { items: [a, b], bins: [{ count: 7, unit: "kg" }] }],
  ["list the keys of an item of old, while a helper ranks the items", Cart,
    class extends Cart { columns = []; migrate(from, old) { whileRanked(this.items, () => { this.columns = Object.keys(old.items[0]); }); } },
    { items: [a, b, c], columns: ["id", "count"] }, { warning: inPlace("items") }],
  ["count the items of old that lack a rank, while a helper ranks the items", Cart,
    class extends Cart { lacking = 0; migrate(from, old) { whileRanked(this.items, () => { this.lacking = old.items.filter((item) => !("rank" in item)).length; }); } },
    { items: [a, b, c], lacking: 3 }, { warning: inPlace("items") }],
  ["search old often, and then copy it while a helper ranks the items", Cart,
    class extends Cart { backup = []; migrate(from, old) {
      for (let id = 0; id < 100; id++) if (old.items.some((item) => item.id === id)) return;
      whileRanked(this.items, () => { this.backup = old.items.map((item) => ({ ...item })); });
    } },
    { items: [a, b, c], backup: [a, b, c] }, { warning: inPlace("items") }],
  ["extend a list within an item, and then change the item through old by reading that list twice", Team,
    class extends Team { migrate(from, old) {
      this.users.get("ada").tags.push("new");
      const user = old.users.get("ada");
      user.main = user.tags[0];
      user.isRed = user.tags.includes("red");
    } },
    { users: new Map([["ada", { tags: ["red", "blue", "new"], main: "red", isRed: true }]]) }, { warning: inPlace("users") }],
];
