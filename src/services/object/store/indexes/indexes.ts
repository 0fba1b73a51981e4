import { invariant } from "../../../../base/errors/errors.ts";
import { blindDelete } from "../../../../machine/built-in-writer.ts";
import { beginStep } from "../../../../machine/clock/command-clock.ts";
import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import type { IndexDefinition } from "../../classes/index-definition.ts";
import { type Placement, placementsBeyond, placementsOf } from "../../classes/index-key.ts";
import { classIn, idIn, nameOf } from "../../common/object-names.ts";
import { INDEXES, indexPrefix } from "../keys.ts";
import { listObjects } from "../object-rows.ts";
import {
  DELETE,
  type Effect,
  type IndexHint,
  NO_KEYS_BEFORE,
  REQUIRE_FREE,
  ROWS,
  SAME_KEYS,
  type StoredIndex,
} from "../protocol.ts";
import { StoredObject } from "../stored-object.ts";
import { type IndexWriter, writerOf } from "./index-writer.ts";

/*
 * The replicas derive the entries of an index from the rows, so it is correct whichever code has written them.
 *
 * Invariant: each object that an index covers, has exactly one entry or one problem for each of its placements. An
 * exclusive key has an entry for one of its objects, and a problem for each other. Executors refuse calls that would
 * cause problems, so these come from older data and from migrations.
 */

/** How many objects one step of a build indexes, and how many records one step of a removal deletes. */
const STEP = 512;
/** A step of a build also ends with the object that brings it to this many entries. */
const STEP_ENTRIES = 2_048;

type NewIndex = IndexDefinition & Pick<StoredIndex, "verification" | "isAwaited">;

/** All indexes, including those that are being removed. */
export function indexesIn(state: StateReader): readonly StoredIndex[] {
  return (state.get(INDEXES) as StoredIndex[] | undefined) ?? [];
}

/** An index whose build has not begun. */
export function newIndex(others: readonly StoredIndex[], className: string, definition: NewIndex): StoredIndex {
  const id = Math.max(0, ...others.map((index) => index.id)) + 1;
  return { ...definition, class: className, id, phase: "building", last: "", visited: 0, problems: 0 };
}

/** Adds an index unless its name is taken. A class with few objects is built at once. */
export function defineIndex(state: StateWriter, className: string, definition: NewIndex): void {
  const all = indexesIn(state);
  if (findIndex(all, className, definition.name) !== undefined) return;
  saveIndexes(state, [...all, build(state, newIndex(all, className, definition))]);
}

/** Frees the name of an index. Later steps delete its records. */
export function dropIndex(state: StateWriter, className: string, name: string): void {
  const all = indexesIn(state);
  const dropped = findIndex(all, className, name);
  saveIndexes(
    state,
    all.map((index) => (index === dropped ? { ...index, phase: "dropping" } : index)),
  );
}

/** Takes one bounded step of a build or, if there is none, of a removal. */
export function advanceIndexes(state: StateWriter): void {
  const all = indexesIn(state);
  const index = nextToBuild(all) ?? all.find(({ phase }) => phase === "dropping");
  if (index === undefined) return;
  const after = index.phase === "building" ? [build(state, index)] : sweep(state, index) ? [] : [index];
  saveIndexes(
    state,
    all.flatMap((other) => (other === index ? after : [other])),
  );
}

/** The index that the next step builds. */
export function nextToBuild(all: readonly StoredIndex[]): StoredIndex | undefined {
  const building = all.filter(({ phase }) => phase === "building");
  return building.find(({ isAwaited }) => isAwaited) ?? building[0];
}

/** A number that changes with each step of any build. */
export function buildProgress(all: readonly StoredIndex[]): number {
  return all.reduce((sum, { visited }) => sum + visited, 0);
}

export function findIndex(all: readonly StoredIndex[], className: string, name: string): StoredIndex | undefined {
  return all.find((index) => index.class === className && index.name === name && index.phase !== "dropping");
}

/** Whether the entries that a commit requires to be free are so. */
export function areKeysFree(state: StateReader, effects: readonly Effect[]): boolean {
  return effects.every(([op, entry]) => {
    if (op !== REQUIRE_FREE) return true;
    beginStep();
    return state.get(entry) === undefined;
  });
}

/** Updates the indexes for one commit. Create it before the effects are applied, and call `finish` afterwards. */
export class IndexUpdate {
  readonly #state: StateWriter;
  readonly #all: readonly StoredIndex[];
  /** By object, its keys before the commit in each index that covers it. */
  readonly #before = new Map<string, (readonly [StoredIndex, readonly Placement[]])[]>();

  constructor(state: StateWriter, all: readonly StoredIndex[], effects: readonly Effect[]) {
    this.#state = state;
    this.#all = all;
    for (const [op, object, , hint] of effects) {
      if ((op !== ROWS && op !== DELETE) || this.#before.has(object)) continue;
      const covering = all.filter((index) => covers(index, object) && hintFor(index, hint) !== SAME_KEYS);
      if (covering.length === 0) continue;
      beginStep();
      const stored = new StoredObject(state, object);
      this.#before.set(
        object,
        covering.map((index) => [index, hintFor(index, hint) === NO_KEYS_BEFORE ? [] : placementsOf(index, stored)]),
      );
    }
  }

  get isEmpty(): boolean {
    return this.#before.size === 0;
  }

  finish(): void {
    const writers = new Map(this.#all.map((index) => [index, writerOf(this.#state, index)]));
    const additions: (readonly [IndexWriter, id: string, Placement])[] = [];
    for (const [object, keysBefore] of this.#before) {
      beginStep();
      const stored = new StoredObject(this.#state, object);
      for (const [index, before] of keysBefore) {
        const after = placementsOf(index, stored);
        const writer = writers.get(index);
        invariant(writer !== undefined, () => `a commit changes ${object} in an index that it has not read`);
        for (const placement of placementsBeyond(before, after)) writer.remove(idIn(object), placement);
        for (const placement of placementsBeyond(after, before)) additions.push([writer, idIn(object), placement]);
      }
    }
    // After all removals, since objects may swap keys.
    for (const [writer, id, placement] of additions) writer.add(id, placement);
    const updated = Array.from(writers.values(), (writer) => writer.result());
    if (updated.some((index, at) => index !== this.#all[at])) saveIndexes(this.#state, updated);
  }
}

/** The hint, if the index follows hints. */
function hintFor({ verification }: StoredIndex, hint: IndexHint | undefined): IndexHint | undefined {
  return verification === undefined ? hint : undefined;
}

/** A build scans the objects in order, so commits maintain only those that it has passed. */
function covers(index: StoredIndex, object: string): boolean {
  if (index.phase === "dropping" || index.class !== classIn(object)) return false;
  return index.phase === "ready" || object <= index.last;
}

/** Indexes the next objects. */
function build(state: StateWriter, index: StoredIndex): StoredIndex {
  const objects = listObjects(state, nameOf(index.class, ""), index.last || undefined, STEP);
  const writer = writerOf(state, index);
  let [visited, entries] = [0, 0];
  for (const object of objects) {
    beginStep();
    const placements = placementsOf(index, new StoredObject(state, object));
    for (const placement of placements) writer.add(idIn(object), placement);
    visited++;
    entries += placements.length;
    if (entries >= STEP_ENTRIES) break;
  }
  const progress = { visited: index.visited + visited, problems: writer.result().problems };
  if (visited === objects.length && visited < STEP) return { ...index, ...progress, phase: "ready", last: "" };
  const last = objects[visited - 1];
  invariant(last !== undefined, () => `a step of the build of index ${index.id} has made no progress`);
  return { ...index, ...progress, last };
}

/** Deletes the next records. @returns whether none is left. */
function sweep(state: StateWriter, { id }: StoredIndex): boolean {
  let count = 0;
  for (const [key] of state.entries({ prefix: indexPrefix(id) })) {
    if (count++ === STEP) return false;
    blindDelete(state, key);
  }
  return true;
}

export function saveIndexes(state: StateWriter, all: readonly StoredIndex[]): void {
  if (all.length > 0) state.put(INDEXES, all);
  else state.delete(INDEXES);
}
