import type { StateReader, StateWriter } from "../../../machine/state-machine.ts";
import { classIn, nameOf } from "../common/object-names.ts";
import { areSameNames } from "../state/properties.ts";
import { HAS_LAYOUTS, layoutsKey } from "./keys.ts";
import { listObjects } from "./object-rows.ts";
import { type Effect, type Layout, type Layouts, type LayoutsText, ROWS, type StoredIndex } from "./protocol.ts";

/*
 * The layouts in which the objects of each class may be stored. They tell a process whether any object lacks its version
 * or its fields, without a scan. A layout describes the class that has written or loaded the objects; see `Constructed`.
 *
 * Invariant: the layout of each object is listed, or the list has UNKNOWN. A commit adds layouts. Only a complete pass of
 * `migrateAll` removes any: those that no commit has written since it began.
 */

/** Stands for objects from before format 11, from an import, or from an executor before format 11. */
const UNKNOWN: Layout = { object: "", version: -1, declared: [] };

/** Those of a class that has objects, but no record. */
const UNKNOWN_LAYOUTS: LayoutsText = JSON.stringify(initial([UNKNOWN]));

/** Beyond this many layouts, only a new version is listed. */
const MAX_LAYOUTS = 32;

/** Whether both are of one class, and differ at most in their example. */
export function isSameLayout(one: Layout, other: Layout): boolean {
  if (one.version !== other.version || !areSameNames(one.declared, other.declared)) return false;
  return one.compatibleSince === other.compatibleSince && classIn(one.object) === classIn(other.object);
}

/** Those of a class; undefined if it has no objects. @param hasObjects true if the caller knows that it has some. */
export function layoutsText(state: StateReader, className: string, hasObjects = false): LayoutsText | undefined {
  if (!hasObjects && !hasAny(state, className)) return undefined;
  return recordedLayouts(state, className) ?? UNKNOWN_LAYOUTS;
}

/** The record of a class, which outlives its objects. */
export function recordedLayouts(state: StateReader, className: string): LayoutsText | undefined {
  return state.get(layoutsKey(className)) as LayoutsText | undefined;
}

/** See `Head.layouts`. */
export function layoutsOfUnique(state: StateReader, indexes: readonly StoredIndex[]): [string, LayoutsText][] {
  const classes = new Set(indexes.filter(({ unique }) => unique).map((index) => index.class));
  return [...classes].flatMap((className) => {
    const text = layoutsText(state, className);
    return text === undefined ? [] : [[className, text]];
  });
}

/**
 * Must precede the effects of a commit.
 * @param written undefined if its executor reports none. Such a commit changes nothing in a store without layouts.
 */
export function recordLayouts(state: StateWriter, written: readonly Layout[] | undefined, effects: readonly Effect[]) {
  for (const layout of written ?? []) add(state, classIn(layout.object), layout);
  if (written !== undefined || state.get(HAS_LAYOUTS) === undefined) return;
  const classes = new Set(effects.filter(([op]) => op === ROWS).map(([, object]) => classIn(object)));
  for (const className of classes) add(state, className, UNKNOWN);
}

/** @returns the number of the new pass. */
export function beginPass(state: StateWriter, className: string): number {
  const layouts = read(state, className);
  write(state, className, { ...layouts, pass: layouts.pass + 1 });
  return layouts.pass + 1;
}

/** Records that a pass has brought each object to this layout or a later one, unless it has `failed` for any. */
export function endPass(state: StateWriter, pass: number, layout: Layout, failed: readonly string[] = []): void {
  const className = classIn(layout.object);
  const { failed: _, ...layouts } = read(state, className);
  // The store has been restored to a time before the pass.
  if (layouts.pass < pass) return;
  const listed = layouts.listed.filter(([writtenIn]) => writtenIn >= pass);
  const completed = { ...layouts, completed: layouts.completed + 1, listed };
  write(
    state,
    className,
    failed.length > 0 ? { ...layouts, failed } : withLayout(completed, covering(layout, layouts)),
  );
}

/** The layout of a pass also stands for the objects that it has not had to migrate, which older code may be unable to use. */
function covering(layout: Layout, { listed }: Layouts): Layout {
  const { version, compatibleSince } = layout;
  if (compatibleSince === undefined) return layout;
  const promises = listed.flatMap(([, other]) => (other.version >= version ? (other.compatibleSince ?? []) : []));
  return { ...layout, compatibleSince: Math.max(compatibleSince, ...promises.filter((since) => since <= version)) };
}

function add(state: StateWriter, className: string, layout: Layout): void {
  write(state, className, withLayout(read(state, className), layout));
}

function withLayout(layouts: Layouts, layout: Layout): Layouts {
  const { pass, listed } = layouts;
  const sameVersion = listed.filter(([, { version }]) => version === layout.version);
  const known =
    sameVersion.find(([, other]) => isSameLayout(other, layout)) ??
    (listed.length >= MAX_LAYOUTS ? sameVersion[0] : undefined);
  if (known === undefined) return { ...layouts, listed: [...listed, [pass, layout]] };
  return { ...layouts, listed: listed.map((entry) => (entry === known ? [pass, entry[1]] : entry)) };
}

function read(state: StateReader, className: string): Layouts {
  const text = recordedLayouts(state, className);
  return text === undefined ? initial(hasAny(state, className) ? [UNKNOWN] : []) : JSON.parse(text);
}

function write(state: StateWriter, className: string, layouts: Layouts): void {
  const text = JSON.stringify(layouts);
  if (text === state.get(layoutsKey(className))) return;
  state.put(layoutsKey(className), text);
  state.put(HAS_LAYOUTS, true);
}

function initial(layouts: readonly Layout[]): Layouts {
  return { pass: 0, completed: 0, listed: layouts.map((layout) => [0, layout]) };
}

function hasAny(state: StateReader, className: string): boolean {
  return listObjects(state, nameOf(className, ""), undefined, 1).length > 0;
}
