import { getFloat64, getUint32, setFloat64, setUint32 } from "../../base/bytes/bytes.ts";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import type { FormerCluster } from "../../machine/clock/command-clock.ts";
import type { Kinds } from "../../machine/release/kind-rules.ts";

/*
 * The keys of a replicated state machine in etcd, all under the prefix chosen by the app:
 *
 *     log/guard                    the code that applies the log; each put of this key begins a new generation
 *     log/manifest                 the last complete snapshot
 *     log/<generation>/<host>/<n>  a batch of commands; <n> is its number, "+" and its bytes, or only its number
 *     head                         the key of the last batch; written in the same transaction, so its version counts the batches
 *     state/<generation>/<n>       a snapshot chunk
 *     lock                         the host that is writing a snapshot, attached to its lease
 *     hosts/<host>                 the hosts that are up, with their leases; see presence.ts
 *
 * A generation is the revision of the guard. The log is the batches in the order of their revisions.
 *
 * A prefix is empty when its log is created, but other keys may appear later, such as those of "shop/log/eu/" under
 * "shop/". So a range that is deleted ends at a known generation, and readers skip what is not a batch.
 *
 * These bugs from the track record of etcd's robustness tests affect hosts, each up to the release that has fixed it:
 *
 *     3.5.5    a single member loses a write in a crash            an acknowledged call is lost, as in a restore
 *     3.5.6    members disagree after a crash, or with auth        acknowledged calls can be lost
 *     3.5.13   a slow watch skips compacted changes                the gap is detected; see log-position.ts
 *     3.5.14   a crash in a compaction lowers the revision         a host may take that for a restore, and reload
 *     3.5.28   a paused member serves stale reads                  a linearizable query can be stale
 *
 * The others have no effect, since hosts ignore repeated puts, deletions and progress notifications in a watch, and
 * their transactions read only current keys.
 */

/**
 * The format of the guard, the manifest and the batches that this build writes. A build refuses a later format than its
 * own, so raise it when an earlier build would misread a log or a snapshot.
 *
 * Invariant: a batch or a snapshot is written only under a guard of its format; see `join`.
 */
export const PREFIX_FORMAT = 6;
/** The formats that this build reads. Formats 2 and 3 marked only guards. */
const JSON_FORMATS: readonly unknown[] = [1, 2, 3, 4, 5, PREFIX_FORMAT];
const BATCH_FORMATS: readonly unknown[] = [1, 4, 5, PREFIX_FORMAT];

/** The keys from `key` up to but not including `range_end`. */
type KeyRange = { readonly key: string; readonly range_end: string };

/** The keys under one prefix. A key is a string with one character per byte, as everywhere in `src/services/etcd`. */
export class Layout {
  readonly prefix: string;
  readonly guard: string;
  readonly manifest: string;
  readonly head: string;
  readonly lock: string;

  /** @param prefix the prefix as given by the app. */
  constructor(prefix: string) {
    this.prefix = asKey(prefix);
    this.guard = `${this.prefix}log/guard`;
    this.manifest = `${this.prefix}log/manifest`;
    this.head = `${this.prefix}head`;
    this.lock = `${this.prefix}lock`;
  }

  /** @param bytes the length of the value, which readers use to split the log into pages. */
  batch(generation: number, host: string, number: number, bytes: number): string {
    return `${this.prefix}log/${digits(generation)}/${asKey(host)}/${number}+${bytes}`;
  }

  /** The size recorded in a batch's key; undefined if an earlier version wrote it. */
  bytesOf(batch: string): number | undefined {
    const [, bytes] = /\+(\d+)$/.exec(batch) ?? [];
    return bytes === undefined ? undefined : Number(bytes);
  }

  /** Whether a key is the guard, the manifest or a batch. */
  isOfLog(key: string): boolean {
    if (key === this.guard || key === this.manifest) return true;
    return key.startsWith(this.prefix) && /^log\/[\da-f]{14}\//.test(key.slice(this.prefix.length));
  }

  /** The generation in the key of a batch. */
  generationOf(batch: string): number {
    const at = this.prefix.length + "log/".length;
    return Number.parseInt(batch.slice(at, batch.indexOf("/", at)), 16);
  }

  /** The batches of the generations from `first` up to but not including `end`. */
  batches(first = 0, end?: number): KeyRange {
    return generations(`${this.prefix}log/`, first, end);
  }

  chunk(generation: number, number: number): string {
    return `${this.prefix}state/${digits(generation)}/${digits(number)}`;
  }

  /** The snapshot chunks of the generations from `first` up to but not including `end`. */
  chunks(first: number, end?: number): KeyRange {
    return generations(`${this.prefix}state/`, first, end);
  }

  host(name: string): string {
    return `${this.prefix}hosts/${asKey(name)}`;
  }

  get hosts(): KeyRange {
    return startingWith(`${this.prefix}hosts/`);
  }

  /** The guard, the manifest and all batches. */
  get log(): KeyRange {
    return startingWith(`${this.prefix}log/`);
  }

  get guardAndManifest(): KeyRange {
    return { key: this.guard, range_end: `${this.manifest}\0` };
  }

  /** What a host watches: the head, the hosts, the lock and the log. */
  get watched(): KeyRange {
    return { key: this.head, range_end: this.log.range_end };
  }

  get everything(): KeyRange {
    return startingWith(this.prefix);
  }

  /** The keys that a move writes, with the generations before `end`, in order. */
  moved(end: number): KeyRange[] {
    return [only(this.head), this.batches(0, end), only(this.guard), only(this.manifest), this.chunks(0, end)];
  }

  /** The rest of the prefix. @param ranges in order, and disjoint. */
  outside(ranges: readonly KeyRange[]): KeyRange[] {
    const starts = [this.prefix, ...ranges.map(({ range_end }) => range_end)];
    return starts.map((key, at) => ({ key, range_end: ranges[at]?.key ?? this.everything.range_end }));
  }
}

function only(key: string): KeyRange {
  return { key, range_end: `${key}\0` };
}

/** Text in UTF-8, with one character for each byte. */
function asKey(text: string): string {
  return Buffer.from(text, "utf8").toString("latin1");
}

/** The inverse of {@link asKey}. */
export function asText(key: string): string {
  return Buffer.from(key, "latin1").toString();
}

function generations(prefix: string, first: number, end: number | undefined): KeyRange {
  // A generation is below 2 ** 52, so its first digit is 0.
  return { key: prefix + digits(first), range_end: prefix + (end === undefined ? "1" : digits(end)) };
}

/** Formats a number so that lexical order equals numeric order. */
function digits(number: number): string {
  return number.toString(16).padStart(14, "0");
}

/** The range of all keys with a prefix, which is not empty. Its last byte can be raised, since UTF-8 has no 0xff. */
function startingWith(prefix: string): KeyRange {
  return {
    key: prefix,
    range_end: prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1),
  };
}

/** Identifies the code that applies a log's commands. */
export interface Code {
  /** The version of the state machine. */
  readonly version: number;
  /** A hash of the class of a replicated object; "" for other state machines. */
  readonly hash: string;
  /** Set if it has a `migrate` that runs at a version mark. Code without one reaches another state there. */
  readonly migratesInLog?: true | undefined;
}

export function isSameCode(one: Code | null, other: Code): boolean {
  return one?.version === other.version && one.hash === other.hash && one.migratesInLog === other.migratesInLog;
}

/** The value of the guard. */
export interface Guard {
  /** See {@link PREFIX_FORMAT}. */
  readonly format: number;
  /** The id of the replicated state machine, chosen at random when the log was created. */
  readonly cluster: string;
  /** The clusters that it was moved from, and the seed of its constructor; see `seedCommands` and constructor-seed.ts. */
  readonly past?: readonly FormerCluster[];
  /** Null after a move from a directory, until the first host sets it. */
  readonly code: Code | null;
  /**
   * The `hashOfCode` of a user's state machine, which all running hosts share. Missing for a built-in one, and before
   * format 5. It only fences off hosts: the marks in the log tell which code has accepted a command.
   */
  readonly codeHash?: string | undefined;
  /** The kinds of the state machine that the prefix belongs to. Missing if an earlier version has written its data. */
  readonly kinds?: Kinds | undefined;
  /** The version of the unrecorded commands after the snapshot of a generation, if `code` has taken them over. */
  readonly unrecorded?: { readonly generation: number; readonly version: number } | undefined;
  /** The previous hashes of `code`. A host with one of these is out of date. */
  readonly former: readonly string[];
  /** Whether a move into this prefix is still in progress. */
  readonly isFilling?: boolean;
  /**
   * Whether a host with newer code is waiting for the current code's final snapshot. No commands are accepted
   * meanwhile.
   */
  readonly isClosing: boolean;
  /** Whether a host with newer code asks for a snapshot, to prove that it can load the state. The log stays open. */
  readonly wantsSnapshot?: true | undefined;
  /** The host that wrote this value. */
  readonly by: string;
}

/** The value of the manifest. Describes the snapshot taken at the start of a generation; see `SnapshotInfo`. */
export interface Manifest {
  readonly format: number;
  readonly generation: number;
  readonly index: number;
  readonly term: number;
  readonly time: number;
  readonly version: number;
  /** See log-versions.ts for when it is missing. */
  readonly commandVersion?: number | undefined;
  readonly commandCode?: string | undefined;
  readonly commandSecret?: string | undefined;
  readonly chunks: number;
  readonly bytes: number;
  /** How many batches were ever written before the generation. Missing in the snapshots of earlier versions. */
  readonly batches?: number;
}

/** A new value gets the current format. One that was decoded keeps its own. */
export function encodeJson(value: Omit<Guard, "format"> | Omit<Manifest, "format">): Uint8Array {
  return Buffer.from(JSON.stringify({ format: PREFIX_FORMAT, ...value }));
}

/** @throws RaftError `ERR_STORAGE_LOST` if this version of flotilla cannot read the value. */
export function decodeJson<Value extends Guard | Manifest>(key: string, value: Uint8Array): Value {
  const text = Buffer.from(value).toString();
  const found = unlessThrown((): Partial<Value> | null => JSON.parse(text));
  if (JSON_FORMATS.includes(found?.format)) return found as Value;
  throw unreadable(key, `has a value that this version of flotilla cannot read: ${text.slice(0, 100)}`);
}

/*
 * The value of a batch, little-endian:
 *
 *      0 u32 format
 *      8 f64 time     the log's time; see log-time.ts
 *     16     packed entries, as in `raft/entry.ts`, without index, term and time
 */
const BATCH_HEADER_BYTES = 16;

/** @param packed entries, which are copied. */
export function encodeBatch(time: number, packed: readonly Uint8Array[]): Uint8Array {
  const value = Buffer.allocUnsafe(packed.reduce((sum, { length }) => sum + length, BATCH_HEADER_BYTES));
  setUint32(value, 0, PREFIX_FORMAT);
  setUint32(value, 4, 0);
  setFloat64(value, 8, time);
  let at = BATCH_HEADER_BYTES;
  for (const bytes of packed) {
    value.set(bytes, at);
    at += bytes.length;
  }
  return value;
}

/** @throws RaftError `ERR_STORAGE_LOST` if this version of flotilla cannot read the value. */
export function decodeBatch(key: string, value: Uint8Array): { readonly time: number; readonly entries: Uint8Array } {
  const format = value.length < BATCH_HEADER_BYTES ? undefined : getUint32(value, 0);
  if (!BATCH_FORMATS.includes(format)) throw unreadable(key, "is not a batch that this version of flotilla can read");
  return { time: getFloat64(value, 8), entries: value.subarray(BATCH_HEADER_BYTES) };
}

function unreadable(key: string, problem: string): RaftError {
  return new RaftError("ERR_STORAGE_LOST", `the key ${asText(key)} in etcd ${problem}`);
}
