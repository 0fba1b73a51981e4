import { isObject } from "../../../../base/is-object.ts";
import { tagOf } from "../../../../encoding/values/decoder.ts";
import { isPrimitive, type Json, type Tagged } from "../../../../encoding/values/format.ts";
import { INSTANCE_ID } from "../../state/rows.ts";
import { OMITTED, type StoredChange, type StoredObstacle } from "../../store/history/format.ts";
import type { StoredObject } from "../../store/stored-object.ts";
import { isRecord, mapReferences } from "../../values/references.ts";
import type { AffectedRows, Entry } from "./affected-rows.ts";

/** The changes to the entries of a Map or a Set, by the JSON of their keys. */
type KeyedChanges = ReadonlyMap<string, StoredChange>;

const NO_KEYS: KeyedChanges = new Map();

/**
 * Why the inverse of a call's changes would not restore its object; undefined if it would. The inverse gives each changed
 * path a new copy of its former value. So that value must have shared nothing with the rest of the object, and the rest must
 * be what it was, also in what the changes do not compare: order, sharing and locks.
 * @param affected limits the work to those rows of a large object.
 */
export function obstacleOf(
  before: StoredObject,
  after: StoredObject,
  changes: readonly StoredChange[],
  affected?: AffectedRows,
): StoredObstacle | undefined {
  // Such an entry is refused anyway, and its values may be of any size.
  if (changes.some(([, one, other]) => one === OMITTED || other === OMITTED)) return undefined;
  return new Comparison(before, after, affected).run(changes);
}

/** Walks two stored forms of an object side by side, and passes over the changed paths. */
class Comparison {
  readonly #before: StoredObject;
  readonly #after: StoredObject;
  readonly #affected: AffectedRows | undefined;
  readonly #pending: (readonly [one: Json, other: Json, changed?: KeyedChanges | undefined])[] = [];
  /** The former values of the changed paths. */
  readonly #replaced: Json[] = [];
  /** For each node before the call that was visited, the id of its counterpart, unless that is stored in place. */
  readonly #counterparts = new Map<number, number | undefined>();
  readonly #visitedAfter = new Set<number | undefined>();
  #references: Map<number, number> | undefined;

  constructor(before: StoredObject, after: StoredObject, affected: AffectedRows | undefined) {
    this.#before = before;
    this.#after = after;
    this.#affected = affected;
  }

  run(changes: readonly StoredChange[]): StoredObstacle | undefined {
    const [old, next] = [this.#before.fields(this.#affected?.has), this.#after.fields(this.#affected?.has)];
    const [names, nextNames] = this.#affected?.fieldNames() ?? [[...old.keys()], [...next.keys()]];
    if (!isOrderRestored(names, nextNames)) return "order";
    const whole = new Set<string>();
    const keyed = new Map<string, Map<string, StoredChange>>();
    for (const change of changes) {
      const [field, , , key] = change;
      if (key === undefined) whole.add(field);
      else keyed.set(field, (keyed.get(field) ?? new Map()).set(JSON.stringify(key), change));
    }
    for (const [field, json] of old) {
      if (whole.has(field)) this.#replaced.push(json);
      else this.#expect(json, next.get(field), keyed.get(field));
    }
    // The loop also visits the pairs that it adds.
    for (const [one, other, changed = NO_KEYS] of this.#pending) {
      const obstacle = this.#compare(one, other, changed);
      if (obstacle !== undefined) return obstacle;
    }
    return this.#replaced.some((json) => this.#isShared(json)) ? "sharing" : undefined;
  }

  #expect(one: Json, other: Json, changed?: KeyedChanges): void {
    if (one !== other) this.#pending.push([one, other, changed]);
  }

  /** Compares two values, and leaves their parts for later. Their copies are equal, but for the changed keys. */
  #compare(one: Json, other: Json, changed: KeyedChanges): StoredObstacle | undefined {
    if (!isObject(one) || !isObject(other)) return "sharing";
    const [id, otherId] = [idOf(one), idOf(other)];
    if (id === INSTANCE_ID || otherId === INSTANCE_ID) return id === otherId ? undefined : "sharing";
    if (id !== undefined && this.#counterparts.has(id))
      return otherId !== undefined && this.#counterparts.get(id) === otherId ? undefined : "sharing";
    if (otherId !== undefined && this.#visitedAfter.has(otherId)) return "sharing";
    // Rows that are not compared may refer to a node that outlives the call.
    if (id !== otherId && [id, otherId].some((node) => node !== undefined && this.#affected?.outlives(node)))
      return "sharing";
    if (id !== undefined) this.#counterparts.set(id, otherId);
    this.#visitedAfter.add(otherId);

    const [first, second] = [tagOf(this.#before.resolved(one)), tagOf(this.#after.resolved(other))];
    if (first.lock !== second.lock) return "lock";
    if (isCollection(first) && isCollection(second)) {
      const rows = first.$ === "table" && id === otherId ? this.#affected?.rowsOf(id as number) : undefined;
      const [old, next] = rows ?? [entriesOf(this.#before, first, id), entriesOf(this.#after, second, otherId)];
      return this.#compareEntries(old, next, changed, rows !== undefined);
    }
    const [parts, otherParts] = [first.of, second.of];
    if (!isObject(parts) || !isObject(otherParts)) return parts === otherParts ? undefined : "sharing";
    if (!Array.isArray(parts) && !areEqualLists(Object.keys(parts), Object.keys(otherParts))) return "order";
    const others = Object.values(otherParts);
    for (const [at, part] of Object.values(parts).entries()) this.#expect(part, others[at]);
    return undefined;
  }

  /** @param isPartial whether these are only some rows of one table. An entry has then kept its place if it has kept its row. */
  #compareEntries(old: readonly Entry[], next: readonly Entry[], changed: KeyedChanges, isPartial: boolean) {
    const removed: StoredChange[] = [];
    const remaining = next.filter(([, [key]]) => changeOf(changed, key)?.[1] !== null);
    let at = 0;
    for (const [row, [key, value]] of old) {
      const change = changeOf(changed, key);
      if (change !== undefined) this.#replaced.push(value);
      if (change?.[2] === null) {
        removed.push(change);
        continue;
      }
      const [otherRow, [otherKey, otherValue] = []] = remaining[at++] ?? [];
      if (otherRow === undefined || (isPartial && row !== otherRow)) return "order";
      if (!isPrimitive(key)) this.#expect(key, otherKey);
      else if (key !== otherKey && JSON.stringify(key) !== JSON.stringify(otherKey)) return "order";
      if (change === undefined) this.#expect(value, otherValue);
    }
    // The removed entries return in the order of their changes.
    const returning = [...changed.values()].filter((change) => change[2] === null);
    return at === remaining.length && areEqualLists(removed, returning) ? undefined : "order";
  }

  /** Whether something outside a former value has referred to a part of it. */
  #isShared(json: Json): boolean {
    if (!isObject(json)) return false;
    for (const [id, count] of referencesIn(this.#before, [json])) {
      // The counts would not tell if it leads back to the collection that holds it.
      if (this.#counterparts.has(id)) return true;
      if (!this.#affected) this.#references ??= referencesIn(this.#before, [...this.#before.fields().values()]);
      if (count !== (this.#affected?.referencesBefore(id) ?? this.#references?.get(id))) return true;
    }
    return false;
  }
}

function entriesOf(object: StoredObject, { $: kind, of }: Tagged, id: number | undefined): readonly Entry[] {
  if (kind !== "table") return (of as Json[]).map((item) => ["", kind === "Map" ? (item as Json[]) : [item]]);
  const rows = Array.from(object.entriesOf(id as number), ([row, text]): Entry => [row, JSON.parse(text)]);
  return rows.sort(([one], [other]) => (one < other ? -1 : 1));
}

/** By id, the number of references from these values and from the nodes that they lead to. */
function referencesIn(object: StoredObject, values: readonly Json[]): Map<number, number> {
  const counts = new Map<number, number>();
  const count = (json: Json) =>
    mapReferences(json, (id) => id === INSTANCE_ID || counts.set(id, (counts.get(id) ?? 0) + 1));
  count(values);
  // The loop also visits the nodes that it adds.
  for (const id of counts.keys()) {
    const node = object.node(id);
    if (tagOf(node).$ !== "table") count(node);
    else for (const [, text] of object.entriesOf(id)) count(JSON.parse(text));
  }
  return counts;
}

/** Whether the fields get their former order when the added ones are removed, and the removed ones appended. */
function isOrderRestored(before: readonly string[], after: readonly string[]): boolean {
  if (areEqualLists(before, after)) return true;
  const existing = new Set(before);
  return after.filter((name) => existing.has(name)).every((name, at) => name === before[at]);
}

function changeOf(changed: KeyedChanges, key: Json): StoredChange | undefined {
  return changed.size === 0 ? undefined : changed.get(JSON.stringify(key));
}

function idOf(json: Json): number | undefined {
  return isRecord(json) && json.$ === "ref" ? (json.of as number) : undefined;
}

function isCollection({ $: kind }: Tagged): boolean {
  return kind === "Map" || kind === "Set" || kind === "table";
}

function areEqualLists(one: readonly unknown[], other: readonly unknown[]): boolean {
  return one.length === other.length && one.every((item, at) => item === other[at]);
}
