import type { Dice } from "./dice.ts";
import { EARLIER, type Fields } from "./wire.ts";

/** A unary request. */
export interface Request {
  /** Such as `KV/Range`. */
  readonly method: string;
  readonly fields: Fields;
}

/** The key whose puts show that watchers have caught up. */
export const MARKER = "marker";
/** Leases with an id from here up to 2 ** 32 expire during the test, so no key gets one. */
export const FIRST_SHORT_LEASE = 1_000;

/** With the marker, 12 keys: up to that length Go's sort is stable, so that etcd's order of equal items is defined. */
const KEYS = ["\0", "a", "a\0", "a/1", "a/2", "ab", "b", "c", "\x80", "\xff", "\xff\xff"];
const MAX = 2n ** 63n - 1n;
const EXTREMES = [-1, -2, -(2n ** 63n), MAX, 2 ** 31, 2 ** 32, 2n ** 53n + 1n];
const LEASES = [1, 2, -1, MAX, -(2n ** 63n), 2n ** 53n + 1n];
const USERS = ["ann", "bob", "root", "\xc3\xa9", "__proto__", ""];
const ROLES = ["reader", "writer", "root", "\xc3\xa9", "__proto__", ""];

/** Draws requests, valid and not, over so few keys, leases and names that they meet. */
export class Generator {
  /** The store's revision, which the caller keeps up to date. */
  revision = 1;
  readonly #dice: Dice;
  #nextShortLease = FIRST_SHORT_LEASE;

  constructor(dice: Dice) {
    this.#dice = dice;
  }

  request(): Request {
    const dice = this.#dice;
    const roll = dice.below(100);
    if (roll < 22) return { method: "KV/Range", fields: this.#range() };
    if (roll < 44) return { method: "KV/Put", fields: this.#put() };
    if (roll < 48) return { method: "KV/DeleteRange", fields: this.#deleteRange() };
    if (roll < 74) return { method: "KV/Txn", fields: this.#txn(2) };
    if (roll < 76) return { method: "KV/Compact", fields: { revision: this.#revision(), physical: dice.percent(50) } };
    return roll < 86 ? this.#lease() : this.#auth();
  }

  /** Puts of large values, and a range over them whose response exceeds 1 MiB. */
  largeRequests(): Request[] {
    const puts = KEYS.map((key) => ({ method: "KV/Put", fields: { key, value: this.#largeValue() } }));
    const all = { key: "\0", range_end: "\0" };
    const sorted = { ...all, sort_order: this.#dice.below(3), sort_target: this.#dice.below(5) };
    const last = this.#dice.pick([{ request_range: all }, { request_delete_range: { ...all, prev_kv: true } }]);
    return [
      ...puts,
      { method: "KV/Range", fields: all },
      { method: "KV/Range", fields: sorted },
      { method: "KV/Txn", fields: { success: [{ request_range: sorted }, last] } },
    ];
  }

  /** A WatchRequest that creates a watcher. */
  watch(): Fields {
    const dice = this.#dice;
    const filters = dice.some(2, () => this.#enum(2));
    const create_request = {
      ...this.#keys(),
      start_revision: dice.maybe(90, this.#revision()),
      // Packed or not.
      filters: dice.percent(20) ? Buffer.from([dice.below(3)]) : dice.maybe(50, filters),
      prev_kv: dice.percent(50),
      // Above the ids that the server assigns, since we free the id of a compacted watcher and etcd does not.
      watch_id: dice.maybe(30, dice.pick([20, 21, 22, 2 ** 40])),
      fragment: dice.percent(30),
    };
    const earlier = dice.pick([{ cancel_request: {} }, { progress_request: {} }, { create_request: { prev_kv: 1 } }]);
    return { [EARLIER]: dice.maybe(10, earlier), create_request };
  }

  #key(): string {
    return this.#dice.percent(1) ? "" : this.#dice.pick(KEYS);
  }

  #keys(): Fields {
    const dice = this.#dice;
    const [one, other] = [this.#key(), this.#key()];
    if (dice.percent(35)) return { [EARLIER]: dice.maybe(10, { key: other }), key: one };
    if (dice.percent(30)) return { key: one, range_end: "\0" };
    return one < other || dice.percent(10) ? { key: one, range_end: other } : { key: other, range_end: one };
  }

  #value(): string {
    return this.#dice.percent(2) ? this.#largeValue() : this.#dice.pick(["", "0", "1", "10", "\0", "\xff"]);
  }

  #largeValue(): string {
    return String(this.#dice.below(10)).repeat(100_000 + this.#dice.below(50_000));
  }

  #number(usual: number): number | bigint {
    return this.#dice.percent(10) ? this.#dice.pick(EXTREMES) : usual;
  }

  #revision(): number | bigint {
    return this.#number(Math.max(0, this.revision + 2 - this.#dice.below(this.#dice.pick([5, 40]))));
  }

  #enum(values: number): number {
    return this.#dice.percent(3) ? this.#dice.pick([values, 99, -1]) : this.#dice.below(values);
  }

  #flag(probability: number): number | undefined {
    return this.#dice.maybe(probability, this.#dice.pick([1, 1, 1, 2, -1]));
  }

  #range(): Fields {
    const dice = this.#dice;
    return {
      ...this.#keys(),
      limit: dice.maybe(40, this.#number(dice.below(5))),
      revision: dice.maybe(30, this.#revision()),
      sort_order: dice.maybe(40, this.#enum(3)),
      sort_target: dice.maybe(40, this.#enum(5)),
      serializable: this.#flag(20),
      keys_only: this.#flag(20),
      count_only: this.#flag(10),
      min_mod_revision: dice.maybe(10, this.#revision()),
      max_mod_revision: dice.maybe(10, this.#revision()),
      min_create_revision: dice.maybe(10, this.#revision()),
      max_create_revision: dice.maybe(10, this.#revision()),
    };
  }

  #put(): Fields {
    const dice = this.#dice;
    const ignore_value = this.#flag(8);
    return {
      [EARLIER]: dice.maybe(5, { key: this.#key(), value: this.#value() }),
      key: this.#key(),
      value: ignore_value && dice.percent(80) ? "" : this.#value(),
      lease: dice.maybe(20, dice.pick(LEASES)),
      prev_kv: this.#flag(40),
      ignore_value,
      ignore_lease: this.#flag(8),
    };
  }

  #deleteRange(): Fields {
    return { ...(this.#dice.percent(50) ? this.#keys() : { key: this.#key() }), prev_kv: this.#flag(50) };
  }

  #txn(depth: number): Fields {
    const dice = this.#dice;
    const operation = () => ({ [EARLIER]: dice.maybe(8, this.#operation(0)), ...this.#operation(depth) });
    const many = dice.maybe(2, Array(126 + dice.below(4)).fill({ request_range: { key: "a", count_only: true } }));
    return {
      compare: dice.some(2, () => this.#compare()),
      success: dice.some(3, operation),
      failure: many ?? (dice.percent(1) ? [{}] : dice.some(2, operation)),
    };
  }

  #operation(depth: number): Fields {
    const roll = this.#dice.below(depth > 0 ? 10 : 8);
    if (roll < 4) return { request_range: this.#range() };
    if (roll < 7) return { request_put: this.#put() };
    return roll < 8 ? { request_delete_range: this.#deleteRange() } : { request_txn: this.#txn(depth - 1) };
  }

  #compare(): Fields {
    const dice = this.#dice;
    // In the order of the enum CompareTarget.
    const operands = [
      { version: this.#number(dice.below(4)) },
      { create_revision: this.#revision() },
      { mod_revision: this.#revision() },
      { value: this.#value() },
      { lease: dice.pick([0, ...LEASES]) },
    ];
    const target = this.#enum(5);
    const operand = dice.percent(85) ? operands[target] : dice.pick(operands);
    const earlier = dice.maybe(15, dice.pick(operands));
    return { ...this.#keys(), [EARLIER]: earlier, result: this.#enum(4), target, ...operand };
  }

  #lease(): Request {
    const dice = this.#dice;
    const ID = dice.pick(LEASES);
    const TTL = dice.pick([3_600, 3_600, 86_400, 9_000_000_000, 9_000_000_001, MAX]);
    const [method, fields] = dice.pick<[string, Fields]>([
      ["LeaseGrant", { ID, TTL }],
      ["LeaseGrant", { ID, TTL: 3_600 }],
      ["LeaseGrant", { ID: this.#nextShortLease++, TTL: dice.pick([0, 1, 2, -1, -MAX]) }],
      ["LeaseRevoke", { ID: dice.percent(10) ? 0 : ID }],
      ["LeaseKeepAlive", { ID }],
      ["LeaseTimeToLive", { ID, keys: this.#flag(70) }],
      ["LeaseLeases", {}],
    ]);
    return { method: `Lease/${method}`, fields };
  }

  #auth(): Request {
    const dice = this.#dice;
    const [name, role] = [dice.pick(USERS), dice.pick(ROLES)];
    const keys = dice.pick([{ key: "a" }, { key: "a", range_end: "b" }, { key: "b", range_end: "\0" }, this.#keys()]);
    const permType = this.#enum(3);
    const [method, fields] = dice.pick<[string, Fields]>([
      ["UserAdd", { name, options: { no_password: true } }],
      ["UserAdd", { name, password: "secret" }],
      ["UserChangePassword", { name, password: "other" }],
      ["UserGet", { name }],
      ["UserList", {}],
      ["UserDelete", { name }],
      ["UserGrantRole", { user: name, role }],
      ["UserGrantRole", { user: name, role }],
      ["UserRevokeRole", { name, role }],
      ["RoleAdd", { name: role }],
      ["RoleAdd", { name: role }],
      ["RoleGet", { role }],
      ["RoleGet", { role }],
      ["RoleList", {}],
      ["RoleDelete", { role }],
      ["RoleGrantPermission", { name: role, perm: dice.maybe(90, { permType, ...keys }) }],
      // A message that is sent twice is merged.
      ["RoleGrantPermission", { [EARLIER]: { perm: { permType } }, name: role, perm: keys }],
      ["RoleRevokePermission", { role, ...keys }],
      ["Authenticate", { name, password: "secret" }],
    ]);
    return { method: `Auth/${method}`, fields };
  }
}
