import { isObject } from "../../../../base/is-object.ts";
import type { ObjectCallOptions } from "../../../../index.ts";
import { performance } from "../../../../timers.ts";
import { type AnyObjects, type Fields, READ } from "../app.ts";
import { isComposite, partsOf, sizeOf } from "../parts.ts";
import { until } from "./deadline.ts";

const MAX_BATCH = 256;
/** About how many bytes of objects are read at a time. */
const BATCH_BYTES = 4 << 20;
const SAMPLE_SIZE = 85;
const SAMPLE_MS = 150;

export interface Item {
  readonly id: string;
  readonly fields: Fields;
}

/** The objects that exist among some ids, and the last of those ids. */
interface Batch {
  readonly items: readonly Item[];
  readonly last: string;
}

/**
 * Reads objects by their ids, each as a call would find it, so that no list mixes versions. An object may have 64 MiB, so
 * batches begin small, and grow while the objects are small.
 */
export function readerOf(objects: AnyObjects, options: ObjectCallOptions = READ) {
  let size = 1;
  return async function* (ids: readonly string[]): AsyncGenerator<Batch> {
    for (let at = 0; at < ids.length;) {
      const some = ids.slice(at, at + size);
      at += size;
      const all = await Promise.all(
        some.map(async (id) => ({ id, fields: (await objects.loaded(id, options))?.fields })),
      );
      const items = all.filter((item): item is Item => item.fields !== undefined);
      const largest = Math.max(1, ...items.map(({ fields }) => bytesOf(fields, 4)));
      size = Math.min(4 * size, MAX_BATCH, Math.ceil(BATCH_BYTES / largest));
      yield { items, last: some.at(-1) as string };
    }
  };
}

/** An estimate, from the first parts of each level. */
function bytesOf(value: unknown, depth: number): number {
  if (typeof value === "string") return value.length;
  if (ArrayBuffer.isView(value)) return value.byteLength;
  if (!isObject(value) || depth === 0) return 8;
  const parts = partsOf(value, 0, depth === 4 ? 200 : 3);
  const bytes = parts.reduce((sum, [, part]) => sum + bytesOf(part, depth - 1), 0);
  return 8 + (bytes * sizeOf(value)) / (parts.length || 1);
}

/** The first objects of a class, which show what fields it has. It has only those that could be read quickly. */
export async function sampleOf(objects: AnyObjects): Promise<Fields[]> {
  const sample: Fields[] = [];
  const fill = async (signal: AbortSignal) => {
    const { ids } = await objects.list({ limit: SAMPLE_SIZE, signal });
    for await (const { items } of readerOf(objects, { signal })(ids)) {
      sample.push(...items.map(({ fields }) => fields));
      if (sample.reduce((sum, fields) => sum + bytesOf(fields, 4), 0) > BATCH_BYTES) break;
    }
  };
  // No result depends on a sample, and a scan reports its own failure.
  await until(performance.now() + SAMPLE_MS, fill).catch(() => {});
  return sample;
}

/** The fields of these objects, and the paths into those that are records. */
export function pathsIn(sample: readonly Fields[]): string[] {
  const isRecord = (value: unknown): value is object =>
    isComposite(value) && !(Symbol.iterator in value) && sizeOf(value) <= 20;
  const inner = ([name, value]: [string, unknown]) =>
    (isRecord(value) ? Object.keys(value) : []).map((key) => `${name}.${key}`);
  const entries = sample.flatMap((fields) => Object.entries(fields).slice(0, 200));
  return [...new Set([...entries.map(([name]) => name), ...entries.flatMap(inner)])].slice(0, 200);
}
