import { blindDelete, putText } from "../../../machine/built-in-writer.ts";
import { beginStep } from "../../../machine/clock/command-clock.ts";
import { isWellFormed } from "../../../machine/codec/well-formed.ts";
import type { StateReader, StateWriter } from "../../../machine/state-machine.ts";
import { forEachLine, type Lines, lineOf, REMOVED, WHOLE_KEY } from "../state/lines.ts";
import { ROOT_KEY } from "../state/rows.ts";
import { ROW_PREFIX, rowPrefix } from "./keys.ts";
import { type Cursor, type Effect, ROWS, type RowPage } from "./protocol.ts";

/** About how many characters of rows an answer has. A replica reads them within a few milliseconds. */
const PAGE_LENGTH = 128 << 10;
/** The replica reports progress after this many rows, so that a large commit does not count as stuck. */
const ROWS_PER_STEP = 4_096;

/** How the line of a small object begins. */
const SMALL_START = `${WHOLE_KEY}\t[`;
/** A name of this length fits into a key, whatever its characters are. */
const SAFE_NAME_LENGTH = 256;

type RowChange = Extract<Effect, { readonly 0: typeof ROWS }>;

export function writeRows(state: StateWriter, object: string, rows: Lines): void {
  const prefix = rowPrefix(object);
  let count = 0;
  forEachLine(rows, (key, text) => {
    if (++count % ROWS_PER_STEP === 0) beginStep();
    if (text.startsWith(REMOVED)) blindDelete(state, prefix + key);
    else state.put(prefix + key, text);
  });
}

/** Whether the effects only write small objects, which cannot fail and takes a few milliseconds at most. */
export function areSmallWrites(effects: readonly Effect[]): effects is readonly RowChange[] {
  return effects.length <= ROWS_PER_STEP && effects.every(isSmallWrite);
}

/** Does the same as `writeRows` for each of them. */
export function writeSmall(state: StateWriter, writes: readonly RowChange[]): void {
  for (const [, object, line] of writes)
    putText(state, rowPrefix(object) + WHOLE_KEY, line.slice(SMALL_START.length - 1, -1));
}

function isSmallWrite(effect: Effect): boolean {
  if (effect?.[0] !== ROWS) return false;
  const [, object, line] = effect;
  if (typeof object !== "string" || object.length > SAFE_NAME_LENGTH || !isWellFormed(object)) return false;
  const isOneLine = typeof line === "string" && line.indexOf("\n") === line.length - 1;
  return isOneLine && line.startsWith(SMALL_START) && line.length <= PAGE_LENGTH && isWellFormed(line);
}

export function deleteRows(state: StateWriter, object: string): void {
  const prefix = rowPrefix(object);
  if (state.delete(prefix + WHOLE_KEY) || state.get(prefix + ROOT_KEY) === undefined) return;
  let count = 0;
  for (const [key] of state.entries({ prefix })) {
    if (++count % ROWS_PER_STEP === 0) beginStep();
    blindDelete(state, key);
  }
}

/** Reads objects in the given order until the answer is full. An absent object has one page without rows. */
export function readPages(state: StateReader, cursors: readonly Cursor[]): RowPage[] {
  const pages: RowPage[] = [];
  let room = PAGE_LENGTH;
  for (const [object, from] of cursors) {
    if (room <= 0) break;
    const page = readPage(state, object, from);
    pages.push(page);
    room -= page[2].length;
  }
  return pages;
}

/** Only a large object needs a range read. It is recognized by its root row. */
function readPage(state: StateReader, object: string, from: string): RowPage {
  const prefix = rowPrefix(object);
  if (from === "") {
    const whole = state.get(prefix + WHOLE_KEY) as string | undefined;
    if (whole !== undefined) return [object, from, lineOf(WHOLE_KEY, whole), null];
    if (state.get(prefix + ROOT_KEY) === undefined) return [object, from, "", null];
  }
  let rows = "";
  for (const [storedKey, text] of state.entries({ prefix, from: prefix + from })) {
    const key = storedKey.slice(prefix.length);
    if (rows.length >= PAGE_LENGTH) return [object, from, rows, key];
    rows += lineOf(key, text as string);
  }
  return [object, from, rows, null];
}

/**
 * The names of the objects that begin with `prefix`. It reads one row of each, and seeks past the others.
 * @param maxLength makes it read all rows, and end with the object that brings them to this many characters.
 * @param through the last name that it may list.
 */
export function listObjects(
  state: StateReader,
  prefix: string,
  after: string | undefined,
  limit: number,
  maxLength?: number,
  through?: string,
): string[] {
  const to = through === undefined ? undefined : `${ROW_PREFIX}${through}\x01`;
  const objects: string[] = [];
  let length = 0;
  for (let mustSeek = true; mustSeek && objects.length < limit;) {
    const last = objects.at(-1) ?? after;
    const from = last === undefined ? "" : `${ROW_PREFIX}${last}\x01`;
    mustSeek = false;
    for (const [key, text] of state.entries({ prefix: ROW_PREFIX + prefix, from, to })) {
      const end = key.indexOf("\0");
      const object = key.slice(ROW_PREFIX.length, end);
      if (object !== objects.at(-1) && objects.push(object) === limit) return objects;
      length += key.length + (text as string).length;
      if (maxLength !== undefined && length >= maxLength) return objects;
      mustSeek = maxLength === undefined && key.slice(end + 1) !== WHOLE_KEY;
      if (mustSeek) break;
    }
  }
  return objects;
}

/** The name of the last object that begins with `prefix`. */
export function lastObject(state: StateReader, prefix: string): string | undefined {
  const [[key] = []] = state.entries({ prefix: ROW_PREFIX + prefix, reverse: true });
  return key?.slice(ROW_PREFIX.length, key.indexOf("\0"));
}
