import { RaftError } from "../base/errors.ts";
import type { Fields, Message } from "../etcd/proto/messages.ts";
import { is, type RetryingClient } from "./etcd.ts";
import type { Layout, Manifest } from "./layout.ts";

/*
 * Reads a snapshot and a log from the current keys. Their values never change, so this does not depend on etcd's
 * history, which may be compacted before a slow link has transferred them. They are deleted only after a newer manifest
 * has been written.
 */

/** About how many bytes of batches one request reads. */
const LOG_READ_BYTES = 1 << 20;
/** The assumed size of a batch whose key does not record it. */
const UNKNOWN_BYTES = LOG_READ_BYTES / 2;
/** How many keys one request lists. etcd reads their values too. */
const LISTED_KEYS = 256;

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
 * @param generation the generation of that snapshot, or 0.
 * @throws Replaced; RaftError `ERR_STORAGE_LOST`; EtcdError
 */
export async function readLog(place: PrefixReader, outline: Outline, generation: number): Promise<KeyValue[]> {
  const { head } = outline;
  const before = await countBatches(place, generation);
  const batches = await readBatches(place, outline, generation);
  const last = head && head.mod_revision > generation ? Buffer.from(head.value).toString("latin1") : undefined;
  // In a prefix that was copied key by key, the head has a lower version, and may name the former prefix.
  const isComplete = before === undefined || before + batches.length >= (head?.version ?? 0);
  const found = batches.at(-1)?.key.slice(place.layout.prefix.length);
  const endsAtHead = found === undefined ? last === undefined : last?.endsWith(found);
  if (isComplete && endsAtHead) return batches;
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
  const { requests, layout } = place;
  const between = { min_mod_revision: after + 1, max_mod_revision: outline.revision };
  const keys = (await listBatches(place, generation))
    .filter(({ mod_revision }) => mod_revision > after && mod_revision <= outline.revision)
    .map(({ key }) => key);
  await checkManifest(place, outline);
  const batches: KeyValue[] = [];
  for (const page of pagesOf(keys, layout)) {
    const range = { key: page[0], range_end: `${page.at(-1)}\0`, ...between };
    const { kvs } = await requests.call("Range", range, true);
    if (kvs.length < page.length) throw await missing(place, outline, "a part of the log");
    for (const kv of kvs) batches.push(kv);
  }
  return batches.sort((one, other) => one.mod_revision - other.mod_revision);
}

async function listBatches({ requests, layout }: PrefixReader, generation: number): Promise<KeyValue[]> {
  const all: KeyValue[] = [];
  for (let range = layout.batches(generation); ; ) {
    const { kvs, more } = await requests.call("Range", { ...range, limit: LISTED_KEYS, keys_only: true });
    all.push(...kvs);
    if (!more) return all;
    range = { ...range, key: `${kvs.at(-1)?.key}\0` };
  }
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
