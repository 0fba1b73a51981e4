import { RaftError } from "../../../base/errors/errors.ts";
import { type Batch, parseBatches, stampBatch } from "../../../raft/entry.ts";
import type { Fields, Message } from "../../etcd/proto/messages.ts";
import { is, type RetryingClient } from "../connection/etcd.ts";
import { decodeBatch, type Guard, type Layout, type Manifest } from "../layout.ts";

/*
 * Reads a snapshot and a log from the current keys. Their values never change, so this does not depend on etcd's
 * history, which may be compacted before a slow link has transferred them. They are deleted only after a newer manifest
 * has been written.
 */

/** About how many bytes of batches one request reads. */
const LOG_READ_BYTES = 1 << 20;
/** The assumed size of a batch whose key does not record it. */
const UNKNOWN_BYTES = LOG_READ_BYTES / 2;
/** How many keys the first request of a listing asks for. No later one asks for fewer. */
const MIN_LISTED_KEYS = 256;
/** How many keys each further request asks for: this many, or this share of a longer log. */
const LISTED_KEYS = 4_096;
const LISTED_SHARE = 1 / 8;
/** About how many bytes of batches one request lists at most. etcd reads the values of the keys too. */
const LISTED_BYTES = 64 << 20;

/** A put in the log. */
export type KeyValue = Pick<Message<"KeyValue">, "key" | "value" | "mod_revision" | "version">;

/** A put, and its place in the log. */
export interface LogPut {
  readonly kv: KeyValue;
  /** How many batches were ever written before it, according to the head's version. Undefined if that is unknown. */
  readonly batchesBefore: number | undefined;
}

/** An etcd client, and the keys of one prefix. */
export interface PrefixClient {
  readonly requests: RetryingClient;
  readonly layout: Layout;
}

/** The part of a {@link PrefixClient} that reads. */
export interface PrefixReader {
  readonly requests: {
    call(method: "Range", request: Fields<"RangeRequest">, isLarge?: boolean): Promise<Message<"RangeResponse">>;
  };
  readonly layout: Layout;
}

/** The keys that describe a log, at one revision. */
export interface Outline {
  readonly revision: number;
  readonly guard: KeyValue | undefined;
  readonly manifest: KeyValue | undefined;
  readonly head: KeyValue | undefined;
}

/** Where a host starts reading. */
export interface StartPoint {
  readonly outline: Outline;
  readonly guard: Guard;
  /** The revision of the guard. */
  readonly generation: number;
  /** Undefined if no snapshot has been written yet. */
  readonly manifest: Manifest | undefined;
}

/** A newer snapshot has replaced what was being read. */
export class Replaced extends Error {}

/** @throws EtcdError */
export async function readOutline({ requests, layout }: PrefixReader): Promise<Outline> {
  for (;;) {
    const { kvs, header } = await requests.call("Range", { key: layout.guard });
    const revision = header?.revision ?? 0;
    const read = async (key: string) => (await requests.call("Range", { key, revision })).kvs[0];
    try {
      const [manifest, head] = await Promise.all([read(layout.manifest), read(layout.head)]);
      return { revision, guard: kvs[0], manifest, head };
    } catch (error) {
      if (!is(error, "compacted") && !is(error, "futureRevision")) throw error;
    }
  }
}

/** Reads the chunks of the outline's snapshot. @throws Replaced; RaftError `ERR_STORAGE_LOST`; EtcdError */
export async function* readChunks(
  place: PrefixReader,
  outline: Outline,
  manifest: Manifest,
): AsyncGenerator<Uint8Array> {
  for (let number = 0; number < manifest.chunks; number++) {
    const [chunk] = (await place.requests.call("Range", { key: place.layout.chunk(manifest.generation, number) }, true))
      .kvs;
    if (chunk === undefined) throw await missing(place, outline, `chunk ${number} of the snapshot`);
    yield chunk.value;
  }
}

/**
 * Reads all batches after the outline's snapshot, and checks them against the head.
 * @returns the batches, and whether they could be counted. If not, only the last one is known not to be missing.
 * @throws Replaced; RaftError `ERR_STORAGE_LOST`; EtcdError
 */
export async function readLog(
  place: PrefixReader,
  outline: Outline,
  manifest: Manifest | undefined,
): Promise<{ readonly batches: KeyValue[]; readonly isCounted: boolean }> {
  const { head } = outline;
  const generation = manifest?.generation ?? 0;
  const before = manifest?.batches ?? (await countBatches(place, generation));
  const batches = await readBatches(place, outline, generation);
  const last = head && head.mod_revision > generation ? Buffer.from(head.value).toString("latin1") : undefined;
  // In a prefix that was copied key by key, the head has a lower version, and may name the former prefix.
  const isComplete = before === undefined || before + batches.length >= (head?.version ?? 0);
  const found = batches.at(-1)?.key.slice(place.layout.prefix.length);
  const endsAtHead = found === undefined ? last === undefined : last?.endsWith(found);
  if (isComplete && endsAtHead) return { batches, isCounted: before !== undefined || last === undefined };
  throw await missing(place, outline, "a part of the log");
}

/** How many batches were written up to a revision. Undefined if etcd no longer has that revision. */
async function countBatches({ requests, layout }: PrefixReader, revision: number): Promise<number | undefined> {
  if (revision === 0) return 0;
  try {
    return (await requests.call("Range", { key: layout.head, revision })).kvs[0]?.version ?? 0;
  } catch (error) {
    if (is(error, "compacted") || is(error, "futureRevision")) return undefined;
    throw error;
  }
}

/**
 * Reads the batches of the outline's log, in order.
 * @param generation the generation of its snapshot, or 0.
 * @param after only batches after this revision are read.
 * @throws Replaced; RaftError `ERR_STORAGE_LOST`; EtcdError
 */
export async function readBatches(
  place: PrefixReader,
  outline: Outline,
  generation: number,
  after = 0,
): Promise<KeyValue[]> {
  const batches: KeyValue[] = [];
  for await (const page of readPages(place, outline, generation, after)) for (const kv of page) batches.push(kv);
  return batches.sort((one, other) => one.mod_revision - other.mod_revision);
}

/** Like {@link readBatches}, but lazily, and in the order of the keys. */
export async function* readPages(
  place: PrefixReader,
  outline: Outline,
  generation: number,
  after = 0,
): AsyncGenerator<readonly KeyValue[]> {
  const { requests, layout } = place;
  const between = { min_mod_revision: after + 1, max_mod_revision: outline.revision };
  const keys = (await listBatches(place, generation))
    .filter(({ mod_revision }) => mod_revision > after && mod_revision <= outline.revision)
    .map(({ key }) => key);
  await checkManifest(place, outline);
  for (const page of pagesOf(keys, layout)) {
    const range = { key: page[0], range_end: `${page.at(-1)}\0`, ...between };
    const { kvs } = await requests.call("Range", range, true);
    const batches = kvs.filter(({ key }) => layout.isOfLog(key));
    if (batches.length < page.length) throw await missing(place, outline, "a part of the log");
    yield batches;
  }
}

/**
 * Stamps the entries after a snapshot with the indexes, times and terms that the hosts gave them. A term that would
 * decrease is raised, since Raft forbids that: a generation may be lower than the terms that were moved to etcd.
 * The values are changed in place.
 */
export function stampLog(
  log: readonly KeyValue[],
  state: Pick<Manifest, "index" | "term" | "time">,
  layout: Layout,
): Batch[] {
  const batches: Batch[] = [];
  let { index, term, time } = state;
  for (const { key, value } of log) {
    const stored = decodeBatch(key, value);
    for (const batch of parseBatches(stored.entries)) {
      term = Math.max(term, batch.term || layout.generationOf(key));
      time = Math.max(time, stored.time, batch.time);
      const stamped = stampBatch(batch.bytes, { firstIndex: index + 1, term, time });
      batches.push(stamped);
      index = stamped.lastIndex;
    }
  }
  return batches;
}

/** Like {@link stampLog}, for batches that are still to be applied. */
export const stampCopies: typeof stampLog = (log, state, layout) =>
  stampLog(
    log.map((kv) => ({ ...kv, value: new Uint8Array(kv.value) })),
    state,
    layout,
  );

async function listBatches({ requests, layout }: PrefixReader, generation: number): Promise<KeyValue[]> {
  const all: KeyValue[] = [];
  let limit = MIN_LISTED_KEYS;
  for (let range = layout.batches(generation); ;) {
    const isLarge = limit > MIN_LISTED_KEYS;
    const { kvs, more, count } = await requests.call("Range", { ...range, limit, keys_only: true }, isLarge);
    limit = limitAfter(kvs, all.length + count, layout);
    for (const kv of kvs) if (layout.isOfLog(kv.key)) all.push(kv);
    if (!more) return all;
    range = { ...range, key: `${kvs.at(-1)?.key}\0` };
  }
}

/**
 * How many keys to list after a page. etcd counts all remaining keys for each request, so a listing takes linear time
 * only if the number of pages does not grow with the log.
 * @param total the number of keys in the log.
 */
function limitAfter(page: readonly KeyValue[], total: number, layout: Layout): number {
  const bytes = page.reduce((sum, { key }) => sum + (layout.bytesOf(key) ?? UNKNOWN_BYTES), 0);
  const fitting = Math.floor((LISTED_BYTES * page.length) / Math.max(1, bytes));
  const wanted = Math.max(LISTED_KEYS, Math.ceil(total * LISTED_SHARE));
  return Math.max(MIN_LISTED_KEYS, Math.min(wanted, fitting));
}

function pagesOf(keys: readonly string[], layout: Layout): string[][] {
  const pages: string[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const key of keys) {
    const more = key.length + (layout.bytesOf(key) ?? UNKNOWN_BYTES);
    if (bytes + more > LOG_READ_BYTES) {
      pages.push([]);
      bytes = 0;
    }
    pages.at(-1)?.push(key);
    bytes += more;
  }
  return pages;
}

async function checkManifest({ requests, layout }: PrefixReader, { manifest }: Outline): Promise<void> {
  const [current] = (await requests.call("Range", { key: layout.manifest, keys_only: true })).kvs;
  if (current?.mod_revision !== manifest?.mod_revision) throw new Replaced();
}

async function missing(place: PrefixReader, outline: Outline, what: string): Promise<RaftError> {
  await checkManifest(place, outline);
  return absent(what);
}

/** The error for keys that etcd should have. */
export function absent(what: string): RaftError {
  return new RaftError("ERR_STORAGE_LOST", `${what} in etcd is missing`);
}
