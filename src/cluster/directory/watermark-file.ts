import { readFileSync } from "node:fs";
import { join } from "node:path";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { reach } from "../../storage/inspection/hung-disk.ts";
import { isBehind, type Watermark } from "../../storage/watermark.ts";
import { writeBesideStore } from "./beside-store.ts";
import { checkedText, isIntact } from "./checked-json.ts";

/*
 * Each peer's folder has a file with the watermarks of all stores, so that the others can detect that one was rolled
 * back. A complete older copy of the cluster brings its own files, and opens. The files are evidence, not data: one
 * that is missing, damaged or out of date only weakens the check.
 */
export const WATERMARK_FILE = "watermarks";

/** How long reading and writing the files wait for a disk, which may hang. */
export const WATERMARKS_MS = 2_000;

/** Watermarks by the ids of their stores. */
export type Watermarks = Readonly<Record<string, Watermark>>;

/** The highest watermark of each store. */
export function mergeWatermarks(all: readonly Watermarks[]): Watermarks {
  const merged: Record<string, Watermark> = {};
  for (const [store, watermark] of all.flatMap((one) => Object.entries(one))) {
    const known = merged[store];
    if (known === undefined || isBehind(known, watermark)) merged[store] = watermark;
  }
  return merged;
}

/** Whether `own` has missed a start or an exit of any of these stores that `all` records. */
export function hasMissed(own: Watermarks, all: Watermarks, stores: readonly string[]): boolean {
  return stores.some((store) => {
    const [known, latest] = [own[store], all[store]];
    return latest !== undefined && (known === undefined || isBehind(known, latest));
  });
}

/** Merges the files in these folders of peers. */
export function readWatermarks(folders: readonly string[]): Watermarks {
  const read = (folder: string) => (reach(folder) ? readFileSync(join(folder, WATERMARK_FILE), "utf8") : "");
  return mergeWatermarks(folders.map((folder) => parse(() => read(folder))));
}

/** Replaces the files in those of these folders that hold a store. It ignores errors. */
export function writeWatermarks(folders: readonly string[], stores: Watermarks): void {
  const text = checkedText({ stores });
  for (const folder of folders) writeBesideStore(folder, WATERMARK_FILE, text);
}

function parse(read: () => string): Watermarks {
  const content = unlessThrown(() => JSON.parse(read()) as { stores?: Watermarks } | null);
  return content && isIntact(content) ? (content.stores ?? {}) : {};
}
