import type { Random } from "../../../src/base/random.ts";

/** The system caches and sends pages. A disk writes at least a whole sector. */
const PAGE_BYTES = 4_096;
const SECTOR_BYTES = 512;

const ZEROS = Buffer.alloc(PAGE_BYTES);

interface Page {
  /** The content that was flushed last. */
  settled: Buffer;
  /** Later contents, in order. The disk may have any of them. Programs read the last one. */
  later: Buffer[];
  /**
   * Whether the next flush writes the last content. After a failed flush it does not, since the system takes the page
   * for clean.
   */
  isDirty: boolean;
}

interface Size {
  readonly bytes: number;
}

const EMPTY: Size = { bytes: 0 };

/** How much of the unflushed content is on the disk after a power loss. `torn`: also parts of pages. */
export type Fate = "lost" | "kept" | "mixed" | "torn";

/** The content of a file, as programs see it and as the disk may have it. */
export class Pages {
  readonly #pages = new Map<number, Page>();
  /** The lengths that the file may have on the disk. Programs see the last one. */
  #sizes: Size[];
  readonly #flushes = new Map<bigint, { readonly pages: Map<Page, Buffer>; readonly size: Size }>();

  /** @param content the content at the beginning of the recording, which is on the disk. */
  constructor(content: Uint8Array = ZEROS.subarray(0, 0)) {
    this.#sizes = [{ bytes: content.byteLength }];
    for (let at = 0; at < content.byteLength; at += PAGE_BYTES) {
      const settled = Buffer.alloc(PAGE_BYTES);
      settled.set(content.subarray(at, at + PAGE_BYTES));
      this.#pages.set(at / PAGE_BYTES, { settled, later: [], isDirty: false });
    }
  }

  get size(): number {
    return this.#sizes.at(-1)?.bytes ?? 0;
  }

  write(at: number, data: Buffer): void {
    for (let done = 0; done < data.byteLength;) {
      const within = (at + done) % PAGE_BYTES;
      const part = data.subarray(done, done + PAGE_BYTES - within);
      this.#change(Math.floor((at + done) / PAGE_BYTES), part, within);
      done += part.byteLength;
    }
    if (at + data.byteLength > this.size) this.#sizes.push({ bytes: at + data.byteLength });
  }

  truncate(size: number): void {
    for (const number of this.#pages.keys()) {
      const kept = Math.max(0, size - number * PAGE_BYTES);
      if (kept < PAGE_BYTES) this.#change(number, ZEROS.subarray(kept), kept);
    }
    this.#sizes.push({ bytes: size });
  }

  beginFlush(id: bigint): void {
    const dirty = [...this.#pages.values()].filter(({ isDirty }) => isDirty);
    const pages = new Map(dirty.map((page) => [page, page.later.at(-1) ?? page.settled]));
    this.#flushes.set(id, { pages, size: this.#sizes.at(-1) ?? EMPTY });
  }

  endFlush(id: bigint, hasFailed: boolean): void {
    const flush = this.#flushes.get(id);
    if (flush === undefined) throw new Error("a flush ends that did not begin");
    this.#flushes.delete(id);
    for (const [page, flushed] of flush.pages) {
      const at = page.later.indexOf(flushed);
      // A page that was written during the flush stays dirty.
      if (at === page.later.length - 1) page.isDirty = false;
      // A flush that began later may have ended earlier.
      if (hasFailed || at < 0) continue;
      page.later.splice(0, at + 1);
      page.settled = flushed;
    }
    if (!hasFailed) this.#sizes = this.#sizes.slice(Math.max(0, this.#sizes.indexOf(flush.size)));
  }

  /** The content that programs see. */
  content(): Buffer {
    return this.#assemble(this.size, ({ settled, later }) => later.at(-1) ?? settled);
  }

  /** The content after a power loss at this moment. */
  lose(fate: Fate, random: Random): Buffer {
    const draw = <T>(all: readonly T[]): T => all[Math.floor(random() * all.length)] as T;
    // The new length may be on the disk without the new content.
    const size = fate === "lost" ? (this.#sizes[0]?.bytes ?? 0) : fate === "kept" ? this.size : draw(this.#sizes).bytes;
    return this.#assemble(size, ({ settled, later }) => {
      if (later.length === 0 || fate === "lost") return settled;
      if (fate === "kept") return later.at(-1) ?? settled;
      const one = draw([settled, ...later]);
      return fate === "mixed" ? one : tear(one, draw([settled, ...later]), random);
    });
  }

  #change(number: number, data: Uint8Array, at: number): void {
    let page = this.#pages.get(number);
    if (page === undefined) {
      page = { settled: ZEROS, later: [], isDirty: false };
      this.#pages.set(number, page);
    }
    const changed = Buffer.from(page.later.at(-1) ?? page.settled);
    changed.set(data, at);
    page.later.push(changed);
    page.isDirty = true;
  }

  #assemble(size: number, pick: (page: Page) => Buffer): Buffer {
    const content = Buffer.alloc(size);
    for (const [number, page] of this.#pages) {
      const at = number * PAGE_BYTES;
      if (at < size) content.set(pick(page).subarray(0, size - at), at);
    }
    return content;
  }
}

/** Mixes the sectors of two contents of a page. */
function tear(one: Buffer, other: Buffer, random: Random): Buffer {
  const torn = Buffer.from(one);
  for (let at = 0; at < PAGE_BYTES; at += SECTOR_BYTES) {
    if (random() < 0.5) torn.set(other.subarray(at, at + SECTOR_BYTES), at);
  }
  return torn;
}
