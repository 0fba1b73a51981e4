// Migrations as an application's author writes them. Each case has a name, the first release's class, the second
// release's class, and the fields that the author expects. The test calls `fill()` in the first release, and gives the
// second one version 1 unless it has a version. If that has `use()`, it is called after the migration and a restart.
//
// A case that is refused ends with a part of the error's text. The expectations of those cases contradict each other:
// some need `old` to be a copy, and others need it to be shared.
// biome-ignore-all lint/suspicious/noAssignInExpressions: as authors write them
// biome-ignore-all lint/suspicious/useIterableCallbackReturn: as authors write them
// biome-ignore-all lint/correctness/noUnusedFunctionParameters: as authors write them
// biome-ignore-all format: one migration a line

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
class Team {
  users = new Map();
  fill() { this.users.set("ada", { tags: ["red", "blue"] }); }
}
/** Counts the loops that would never end. */
export const endless = { loops: 0 };
const isEndless = (turns) => turns > 1_000 && ++endless.loops;
const BOTH = "which are one object";
const HELD = "holds too";
const STALE = "in an object that skips a version";
const LOCKED = "after freezing or sealing it";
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
    { counts: new Map([["bolt", 7], ["nut", 2]]) }, BOTH],
  ["empty a list, and refill it", Cart,
    class extends Cart { migrate(from, old) { this.items.length = 0; for (const item of old.items) if (item.count > 0) this.items.push(item); } },
    { items: [c] }, BOTH],
  ["replace a list within a record, and refill it", User,
    class extends User { migrate(from, old) { this.settings.tags = []; for (const name of old.settings.tags) this.settings.tags.push({ name }); } },
    { settings: { theme: "dark", tags: [{ name: "Red" }, { name: "red" }] } }, BOTH],
  ["refill a list within a record, without duplicates", User,
    class extends User { migrate(from, old) {
      this.settings.tags.length = 0;
      for (const tag of old.settings.tags) if (!this.settings.tags.includes(tag.toLowerCase())) this.settings.tags.push(tag.toLowerCase());
    } },
    { settings: { theme: "dark", tags: ["red"] } }, BOTH],
  ["swap two properties of a record", class { place = {}; fill() { this.place = { lat: 13, lon: 52 }; } },
    class { place = {}; migrate(from, old) { this.place.lat = old.place.lon; this.place.lon = old.place.lat; } },
    { place: { lat: 52, lon: 13 } }, BOTH],
  ["convert a record, and note its former value", Offer,
    class extends Offer { euros = 0; migrate(from, old) { this.price.amount *= 100; this.euros = old.price.amount; } },
    { price: { amount: 300 }, euros: 3 }, BOTH],
  ["convert each item, and note its former value", Shelf,
    class extends Shelf { migrate(from, old) { for (const [id, bin] of this.bins) { bin.count *= 12; bin.dozens = old.bins.get(id).count; } } },
    { bins: new Map([["a", { count: 84, dozens: 7 }]]) }, BOTH],
  ["replace a list within each item, and refill it", class { users = new Map(); fill() { this.users.set("ada", { tags: ["Red"] }); } },
    class { users = new Map(); migrate(from, old) {
      for (const [id, user] of this.users) { user.tags = []; for (const tag of old.users.get(id).tags) user.tags.push(tag.toLowerCase()); }
    } },
    { users: new Map([["ada", { tags: ["red"] }]]) }, BOTH],
  ["extend a list within each item, while looping over old", class { users = new Map(); fill() { this.users.set("ada", { tags: ["Red"] }); } },
    class { users = new Map(); migrate(from, old) {
      for (const [id, user] of this.users) for (const tag of old.users.get(id).tags) {
        if (isEndless(user.tags.length)) return;
        user.tags.push(tag.toLowerCase());
      }
    } },
    { users: new Map([["ada", { tags: ["Red", "red"] }]]) }, BOTH],
  ["remove items, and count how many", Cart,
    class extends Cart { removed = 0; migrate(from, old) { this.items.splice(0, 2); this.removed = old.items.length - this.items.length; } },
    { items: [c], removed: 2 }, BOTH],
  ["keep a backup of a record, then change the record", Offer,
    class extends Offer { backup = null; migrate(from, old) { this.backup = old.price; this.price.amount *= 100; } },
    { price: { amount: 300 }, backup: { amount: 3 } }, BOTH],
  ["keep a backup of a list, then shorten the list", Player,
    class extends Player { backup = []; migrate(from, old) { this.backup = old.scores; this.scores.splice(0, 2); } },
    { scores: [50], backup: [20, 90, 50] }, BOTH],
  ["keep a backup of a list, then change its items", Cart,
    class extends Cart { backup = []; migrate(from, old) { this.backup = old.items; for (const item of this.items) delete item.count; } },
    { items: [{ id: "a" }, { id: "b" }, { id: "c" }], backup: [a, b, c] }, BOTH],
  ["move a date, and keep the former one", class { due = null; fill() { this.due = new Date("2030-01-01"); } },
    class { due = null; firstDue = null; migrate(from, old) { this.due.setUTCDate(15); this.firstDue = old.due; } },
    { due: new Date("2030-01-15"), firstDue: new Date("2030-01-01") }, BOTH],

  // Finding the items of old in this
  ["remove items with indexOf, while looping over old", Cart,
    class extends Cart { migrate(from, old) { for (const item of old.items) if (item.count === 0) this.items.splice(this.items.indexOf(item), 1); } },
    { items: [c] }, BOTH],
  ["remove items with a method of the class", Cart,
    class extends Cart { migrate(from, old) { for (const item of old.items.filter(({ count }) => count === 0)) this.remove(item); } },
    { items: [c] }, BOTH],
  ["remove an item through a variable", Cart,
    class extends Cart { migrate(from, old) { const { items } = this; items.splice(items.indexOf(old.items.find(({ id }) => id === "a")), 1); } },
    { items: [b, c] }, BOTH],
  ["move items to a second list, with includes", Cart,
    class extends Cart { wishes = []; migrate(from, old) {
      const empty = old.items.filter(({ count }) => count === 0);
      this.items = this.items.filter((item) => !empty.includes(item));
      this.wishes = empty;
    } },
    { items: [c], wishes: [a, b] }, BOTH],
  ["remove the first item, with !==", Cart,
    class extends Cart { migrate(from, old) { this.items = this.items.filter((item) => item !== old.items[0]); } },
    { items: [b, c] }, BOTH],
  ["replace a reference by a position", Picker,
    class extends Cart { position = -1; migrate(from, old) { this.position = this.items.indexOf(old.selected); } },
    { items: [a, b, c], position: 1 }],
  ["mark the item that a kept field refers to", Picker,
    class extends Picker { migrate(from, old) { for (const item of this.items) if (item === old.selected) item.count = 1; } },
    { items: [a, { id: "b", count: 1 }, c], selected: { id: "b", count: 1 } }, HELD],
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
    { items: [{ id: "C", count: 5 }], wishes: [{ id: "A" }, { id: "B" }] }, BOTH],

  // Changing old
  ["change the items through old", Cart,
    class extends Cart { migrate(from, old) { for (const item of old.items) item.count++; } },
    { items: [{ id: "a", count: 1 }, { id: "b", count: 1 }, { id: "c", count: 6 }] }, HELD],
  ["change the values of a Map through old, and add an entry through this", Shelf,
    class extends Shelf { migrate(from, old) { for (const bin of old.bins.values()) bin.count *= 12; this.bins.set("spare", { count: 0 }); } },
    { bins: new Map([["a", { count: 84 }], ["spare", { count: 0 }]]) }, BOTH],
  ["push through old", Player,
    class extends Player { migrate(from, old) { old.scores.push(0); } },
    { scores: [20, 90, 50, 0] }, HELD],
  ["set a property of a record through old", Offer,
    class extends Offer { migrate(from, { price }) { price.currency ??= "EUR"; } },
    { price: { amount: 3, currency: "EUR" } }, HELD],
  ["sort a list of old, and store it again", Player,
    class extends Player { migrate(from, old) { this.scores = old.scores.sort((x, y) => x - y); } },
    { scores: [20, 50, 90] }],
  ["sort a list of old, to find its maximum", Player,
    class extends Player { best = 0; migrate(from, old) { this.best = old.scores.sort((x, y) => y - x)[0]; } },
    { scores: [20, 90, 50], best: 90 }, HELD],
  ["start a second list from the first, and add to it", Player,
    class extends Player { season = []; migrate(from, old) { this.season = old.scores; this.season.push(0); } },
    { scores: [20, 90, 50], season: [20, 90, 50, 0] }, HELD],

  // Two steps in one migration
  ["a later step reads this", Order,
    class { static version = 2; cents = 0; tax = 0; migrate(from, old) { if (from < 1) this.cents = old.total * 100; if (from < 2) this.tax = this.cents / 10; } },
    { cents: 3000, tax: 300 }],
  ["a later step reads the items of old", Cart,
    class extends Cart { static version = 2; pieces = 0; migrate(from, old) {
      if (from < 1) for (const item of this.items) item.count *= 12;
      if (from < 2) this.pieces = old.items.reduce((sum, { count }) => sum + count, 0);
    } },
    { items: [a, b, { id: "c", count: 60 }], pieces: 60 }, BOTH],
  ["a later step reads a record of old", Offer,
    class extends Offer { static version = 2; tax = 0; migrate(from, old) { if (from < 1) this.price.amount *= 100; if (from < 2) this.tax = old.price.amount / 10; } },
    { price: { amount: 300 }, tax: 30 }, BOTH],
  ["a later step reads a number of old", Order,
    class extends Order { static version = 2; tax = 0; migrate(from, old) { if (from < 1) this.total *= 100; if (from < 2) this.tax = old.total / 10; } },
    { total: 3000, customer: "Ada Byron", tax: 300 }, STALE],

  // The same needs, with other collections and spellings
  ["remove the values of a Map by identity", Shelf,
    class extends Shelf { migrate(from, old) { const gone = [...old.bins.values()]; for (const [id, bin] of this.bins) if (gone.some((one) => one === bin)) this.bins.delete(id); } },
    { bins: new Map() }, BOTH],
  ["remove a pair by identity", class { points = []; fill() { this.points.push([0, 0], [1, 2]); } },
    class { points = []; migrate(from, old) { this.points = this.points.filter((point) => point !== old.points[0]); } },
    { points: [[1, 2]] }, BOTH],
  ["move an item between the lists of a Map", class { lanes = new Map(); fill() { this.lanes.set("todo", [{ id: "a" }, { id: "b" }]).set("done", []); } },
    class { lanes = new Map(); migrate(from, old) {
      const todo = this.lanes.get("todo");
      this.lanes.get("done").push(...todo.splice(todo.indexOf(old.lanes.get("todo")[0]), 1));
    } },
    { lanes: new Map([["todo", [{ id: "b" }]], ["done", [{ id: "a" }]]]) }, BOTH],
  ["throw unless an item is found", Cart,
    class extends Cart { migrate(from, old) { this.items.find((item) => item === old.items[0]).count = 1; } },
    { items: [{ id: "a", count: 1 }, b, c] }, BOTH],
  ["throw if an item is found", Cart,
    class extends Cart { migrate(from, old) { if (this.items[0] === old.items[0]) throw new Error("shared"); } },
    { items: [a, b, c] }, BOTH],
  ["remove the items of one field, and convert those of another", class extends Cart { bins = []; fill() { super.fill(); this.bins.push({ count: 7 }); } },
    class extends Cart { bins = []; migrate(from, old) { this.remove(old.items[0]); this.bins[0].count *= 12; this.bins[0].dozens = old.bins[0].count; } },
    { items: [b, c], bins: [{ count: 84, dozens: 7 }] }, BOTH],
  ["remove items in a helper that takes old", Cart,
    class extends Cart { migrate(from, old) { this.clean(old); } clean({ items }) { this.remove(items[0]); } },
    { items: [b, c] }, BOTH],
  ["remove from a list within a record, while looping over old", User,
    class extends User { migrate(from, old) { for (const tag of old.settings.tags) this.settings.tags.splice(this.settings.tags.indexOf(tag), 1); } },
    { settings: { theme: "dark", tags: [] } }, BOTH],
  ["find an item that a field shares, which is not read from old", Picker,
    class extends Picker { position = -1; migrate(from, old) { this.items[0].count++; this.position = old.items.indexOf(this.selected); } },
    { items: [{ id: "a", count: 1 }, b, c], selected: b, position: 1 }, BOTH],
  ["extend a renamed list that the entry of a Map shares",
    class { list = []; lists = new Map(); fill() { for (let at = 0; at < 500; at++) this.lists.set(at, { list: at === 0 ? this.list : [] }); } },
    class { renamed = []; lists = new Map(); migrate(from, old) { this.renamed = old.list; this.renamed.push(1); } use() { this.lists = this.lists.get(0); } },
    { renamed: [1], lists: { list: [1] } }],
  ["empty a list in a record that two fields share", class extends User { same = null; fill() { super.fill(); this.same = this.settings; } },
    class extends User { same = null; migrate(from, old) { this.settings.tags.length = 0; this.settings.tags.push(...old.settings.tags); } },
    { settings: { theme: "dark", tags: ["Red", "red"] }, same: { theme: "dark", tags: ["Red", "red"] } }, BOTH],
  ["replace a list in a renamed record, and refill it", User,
    class { options = {}; migrate(from, old) { this.options = old.settings; this.options.tags = []; this.options.tags.push(...old.settings.tags); } },
    { options: { theme: "dark", tags: ["Red", "red"] } }, HELD],
  ["a step that does not run reads old", Offer,
    class extends Offer { static version = 2; migrate(from, old) { if (from < 0) this.euros = old.price.amount; this.price.amount *= 100; } },
    { price: { amount: 300 } }],
  ["extend a list within each item, while looping over it sorted in old", Team,
    class extends Team { migrate(from, old) {
      for (const [id, { tags }] of this.users) for (const tag of old.users.get(id).tags.sort()) if (isEndless(tags.push(`#${tag}`))) return;
    } },
    { users: new Map([["ada", { tags: ["red", "blue", "#blue", "#red"] }]]) }, BOTH],

  // Replacing a field as a whole, and storing old
  ["filter a list of old, then change its items", Cart,
    class extends Cart { migrate(from, old) { this.items = old.items.filter(({ count }) => count > 0); for (const item of this.items) item.count *= 12; } },
    { items: [{ id: "c", count: 60 }] }],
  ["keep a frozen old", Order,
    class { cents = 0; original = null; migrate(from, old) { delete old.padding; this.original = Object.freeze(old); this.cents = old.total * 100; } },
    { cents: 3000, original: { total: 30, customer: "Ada Byron" } }, LOCKED],
  ["convert a record of old for a while", Offer,
    class extends Offer { text = ""; migrate(from, { price }) { price.amount *= 100; this.text = JSON.stringify(price); price.amount /= 100; } },
    { price: { amount: 3 }, text: '{"amount":300}' }],
  ["read a record of old, and keep the field", User,
    class extends User { theme = ""; migrate(from, old) { this.theme = old.settings.theme; } },
    { settings: { theme: "dark", tags: ["Red", "red"] }, theme: "dark" }],
  ["keep a frozen old within a frozen record", Order,
    class { audit = null; migrate(from, old) { delete old.padding; this.audit = Object.freeze({ from, before: Object.freeze(old) }); } },
    { audit: { from: 0, before: { total: 30, customer: "Ada Byron" } } }, LOCKED],
  ["keep a sealed old, and change it later", Order,
    class { original = null; migrate(from, old) { delete old.padding; this.original = Object.seal(old); } use() { this.original.total++; } },
    { original: { total: 31, customer: "Ada Byron" } }, LOCKED],
  ["change the items of old, and replace the field by them", Cart,
    class extends Cart { migrate(from, old) { this.items = old.items.slice(2).map((item) => Object.assign(item, { count: 6 })); } },
    { items: [{ id: "c", count: 6 }] }],
];
