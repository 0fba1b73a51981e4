import { type Lines, lineOf, REMOVED } from "./lines.ts";
import type { RowSource } from "./rows.ts";

/*
 * A long row is stored in pages, so that a small change of a large value writes little. The row's own text is then
 * `@` and the numbers of its pages, separated by commas. The text of a page is `=` and its part of the row's text.
 */
const LIST = "@";
const PAGE = "=";
const PAGE_PREFIX = "p";

/** About how many characters a page has. A row up to twice as long has no pages. */
const PAGE_LENGTH = 4_096;
/** How far from its expected offset to search for an old page. */
const REACH = 16_384;

interface Page {
  readonly number: number;
  readonly text: string;
}

/** Splits long rows into pages, and joins them again. */
export class Pages {
  /** The pages of each long row, as they are committed. */
  readonly #committed = new Map<string, readonly Page[]>();
  /** The same for the rows of the commit in flight. */
  readonly #pending = new Map<string, readonly Page[]>();

  /** The lines that store a row's new text or its removal. They take effect here after `keep`. */
  write(key: string, text: string): Lines {
    const isLong = text.length > 2 * PAGE_LENGTH && !text.startsWith(REMOVED);
    const before = this.#committed.size > 0 ? this.#committed.get(key) : undefined;
    if (!isLong && before === undefined) return lineOf(key, text);
    const pages = isLong ? divide(text, before ?? []) : [];
    this.#pending.set(key, pages);
    const dropped = new Set(before?.map(({ number }) => number));
    let lines = lineOf(key, isLong ? LIST + pages.map(({ number }) => number).join() : text);
    for (const page of pages) {
      if (!dropped.delete(page.number)) lines += lineOf(pageKey(key, page.number), PAGE + page.text);
    }
    for (const number of dropped) lines += lineOf(pageKey(key, number), REMOVED);
    return lines;
  }

  /** Called when the written lines have been committed. */
  keep(): void {
    for (const [key, pages] of this.#pending) this.#set(key, pages);
    this.discard();
  }

  /** Called when the written lines were not committed. */
  discard(): void {
    if (this.#pending.size > 0) this.#pending.clear();
  }

  /**
   * Reads committed rows.
   * @returns the same rows, with page lists and pages replaced by whole texts.
   */
  read(rows: RowSource): RowSource {
    const texts = new Map<string, string>();
    const lists = new Map<string, string>();
    rows((key, text) => {
      if (key.startsWith(PAGE_PREFIX)) texts.set(key, text.slice(1));
      else if (text.startsWith(LIST)) lists.set(key, text);
      else if (this.#committed.size > 0) this.#committed.delete(key);
    });
    const joined = new Map(Array.from(lists, ([key, list]) => [key, this.#join(key, list, texts)]));
    return (visit) =>
      rows((key, text) => {
        if (!key.startsWith(PAGE_PREFIX)) visit(key, text.startsWith(LIST) ? (joined.get(key) as string) : text);
      });
  }

  #join(key: string, list: string, texts: ReadonlyMap<string, string>): string {
    const known = new Map(this.#committed.get(key)?.map(({ number, text }) => [number, text]));
    const parts = list
      .slice(1)
      .split(",")
      .map((digits): Page => {
        const number = Number(digits);
        const text = texts.get(pageKey(key, number)) ?? known.get(number);
        if (text === undefined) throw new Error(`the stored object lacks the page ${pageKey(key, number)}`);
        return { number, text };
      });
    const whole = parts.map(({ text }) => text).join("");
    let end = 0;
    const sliceOfWhole = ({ number, text }: Page) => {
      end += text.length;
      return { number, text: whole.slice(end - text.length, end) };
    };
    this.#set(key, parts.map(sliceOfWhole));
    return whole;
  }

  #set(key: string, pages: readonly Page[]): void {
    if (pages.length > 0) this.#committed.set(key, pages);
    else this.#committed.delete(key);
  }
}

/** The whole text of a stored row. @param read returns the stored text of a page. */
export function withPages(key: string, text: string, read: (key: string) => string): string {
  if (!text.startsWith(LIST)) return text;
  const numbers = text.slice(LIST.length).split(",");
  return numbers.map((number) => read(pageKey(key, Number(number))).slice(PAGE.length)).join("");
}

function pageKey(row: string, number: number): string {
  return `${PAGE_PREFIX}${row}/${number}`;
}

/**
 * Splits a text into pages, and reuses the old pages that occur in it in their order. All pages are slices of this
 * text, since a slice of an older one would keep the whole of that in memory.
 */
function divide(text: string, old: readonly Page[]): Page[] {
  const pages: Page[] = [];
  let next = old.reduce((highest, { number }) => Math.max(highest, number), 0) + 1;
  let start = 0;
  const addUntil = (end: number) => {
    for (let left = Math.max(1, Math.round((end - start) / PAGE_LENGTH)); start < end; left--) {
      let cut = start + Math.ceil((end - start) / left);
      if (isLowSurrogate(text.charCodeAt(cut))) cut++;
      pages.push({ number: next++, text: text.slice(start, cut) });
      start = cut;
    }
  };
  /** The total length of the old pages that were not found since the last match. */
  let missed = 0;
  for (const page of old) {
    const at = find(page.text, text, start, missed);
    missed = at === undefined ? missed + page.text.length : 0;
    if (at === undefined) continue;
    addUntil(at);
    start = at + page.text.length;
    pages.push({ number: page.number, text: text.slice(at, start) });
  }
  addUntil(text.length);
  return pages;
}

/**
 * Where a page is in the text: at `start`, or at least half a page further, so that no tiny pages arise. It is near `start`
 * if the missed pages were deleted, and near their end if they were changed.
 */
function find(page: string, text: string, start: number, missed: number): number | undefined {
  if (text.slice(start, start + page.length) === page) return start;
  for (const expected of missed > REACH ? [start + missed, start] : [start + missed]) {
    const from = Math.max(start + PAGE_LENGTH / 2, expected - REACH);
    const at = text.slice(from, expected + REACH + page.length).indexOf(page);
    if (at >= 0) return from + at;
  }
  return undefined;
}

function isLowSurrogate(unit: number): boolean {
  return unit >= 0xdc00 && unit <= 0xdfff;
}
