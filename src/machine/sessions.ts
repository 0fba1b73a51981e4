import Denque from "denque";
import type { Outcome, RaftErrorCode } from "../base/errors/errors.ts";
import type { ByteRange } from "../raft/entry.ts";
import type { Applied } from "./apply.ts";
import { decode, decodeResults, encodeResults, pack, valueOfResult } from "./codec/codec.ts";
import { Source } from "./codec/source.ts";

/*
 * A client that gets no reply cannot tell whether its command was applied, so it must resend the command, and the
 * cluster must recognize the duplicate (dissertation 6.3). The obvious place to remember commands is the leader's
 * memory, but the duplicate usually reaches another leader:
 *
 * 1. A client sends command 4 of its session to p1, which commits it as entry 20 and dies.
 * 2. The client resends command 4 to p2, which appends it as entry 22.
 * 3. Every peer applies entry 20, and caches its result in the session.
 * 4. At entry 22, every peer finds command 4 in the session, and returns that result without applying the command.
 *
 * So the session table is replicated state, and part of every snapshot. To keep it bounded, each command says which
 * results its client has received, and idle sessions expire. Expiry uses the time in the entries and never a peer's
 * clock, or one peer would refuse a command that another applies.
 *
 * Invariant: the table depends only on the log, and a session's commands are applied in the order of their sequence
 * numbers, each at most once.
 */

/**
 * The data of a log entry of kind `sessionCommand`, little-endian:
 *
 *      0 f64 session       the id: the index of the log entry that opened the session; 0 in that entry itself
 *      8 f64 sequence      the number of the command in its session, from 1 on; 0 in the entry that opens the session
 *     16 f64 acknowledged  the client no longer needs the results of commands with lower numbers; in the entry that
 *                          opens the session: after how many milliseconds without a command the session expires
 *     24 f64 owner         chosen at random by the client that opened the session
 *     32     the encoded command; if it is empty, the entry only consumes its sequence number
 */
export const SESSION_HEADER_BYTES = 32;

/**
 * The maximum number of sessions. Opening another evicts the least recently used one. This is part of the format: all
 * peers must use the same number.
 */
export const MAX_SESSIONS = 10_000;

/**
 * The maximum number of results that a session caches, and so of commands that its client may have in flight. This is
 * also part of the format.
 */
export const MAX_RESULTS = 1_024;

/** The query that a replica answers itself, with {@link Sessions.acknowledgements}. */
export const ACKNOWLEDGEMENTS = "\0flotilla.acknowledgements";

/** The fields before the command in an entry's data. */
export interface SessionHeader {
  readonly session: number;
  readonly sequence: number;
  readonly acknowledged: number;
  readonly owner: number;
}

/** Writes a header before the encoded command that begins at `at`. */
export function writeSessionHeader(bytes: Uint8Array, at: number, header: SessionHeader): void {
  const view = viewOf(bytes);
  view.setFloat64(at - 32, header.session, true);
  view.setFloat64(at - 24, header.sequence, true);
  view.setFloat64(at - 16, header.acknowledged, true);
  view.setFloat64(at - 8, header.owner, true);
}

/** The data of an entry: a header and an encoded command. */
export function packSessionCommand(header: SessionHeader, command: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(SESSION_HEADER_BYTES + command.byteLength);
  writeSessionHeader(bytes, SESSION_HEADER_BYTES, header);
  bytes.set(command, SESSION_HEADER_BYTES);
  return bytes;
}

/** The data of an entry that opens a session, which expires after `expireMs` without a command. */
export function packOpenSession(owner: number, expireMs: number): Uint8Array {
  return packSessionCommand({ session: 0, sequence: 0, acknowledged: expireMs, owner }, new Uint8Array());
}

/** The header of an entry's data. @throws RangeError if the data is too short for one. */
export function readSessionHeader({ bytes, start, end }: ByteRange): SessionHeader {
  if (end - start < SESSION_HEADER_BYTES)
    throw new RangeError(`${end - start} bytes are too short for a session command`);
  const view = viewOf(bytes);
  return {
    session: view.getFloat64(start, true),
    sequence: view.getFloat64(start + 8, true),
    acknowledged: view.getFloat64(start + 16, true),
    owner: view.getFloat64(start + 24, true),
  };
}

/** The bytes of the latest header that was read or written. */
const headers = new Source();

function viewOf(bytes: Uint8Array): DataView {
  headers.switchTo(bytes);
  return headers.view;
}

/** The log entry that is being applied. */
interface EntryPlace {
  readonly index: number;
  readonly time: number;
}

/** Applies the encoded command in `bytes` from `start` to `end`. */
type Execute<Place extends EntryPlace> = (bytes: Uint8Array, start: number, end: number, at: Place) => Applied;

interface Session {
  readonly owner: number;
  readonly expireMs: number;
  /** The timestamp of the session's latest command. */
  lastUsed: number;
  /** The index of that command's log entry. The least recently used session has the lowest. */
  lastIndex: number;
  /** The sequence number of the last applied command. */
  lastSequence: number;
  /** The results of its commands, from the first unacknowledged one on. A failed command has a {@link Failure}. */
  readonly results: Denque<unknown>;
}

/**
 * The cached outcome of a command that threw. Other commands are cached as their bare result, which is usually a
 * primitive and so costs the garbage collector nothing.
 */
class Failure {
  readonly applied: Applied;

  constructor(applied: Applied) {
    this.applied = applied;
  }
}

function appliedOf(kept: unknown): Applied {
  return kept instanceof Failure ? kept.applied : { result: kept, threw: undefined };
}

function keptOf({ result, threw }: Applied): unknown {
  // The copy does not retain the original error, and so keeps its stack out of snapshots.
  return threw === undefined ? result : new Failure({ result, threw: { ...threw } });
}

/** A session as it is stored. */
type SessionRecord = readonly [
  id: number,
  owner: number,
  expireMs: number,
  lastUsed: number,
  lastIndex: number,
  lastSequence: number,
  sequences: readonly number[],
  results: Uint8Array,
];

/** A changed session, for a store with one record per session. If `record` is undefined, the session was removed. */
export interface SessionChange {
  readonly id: number;
  readonly record: Uint8Array | undefined;
}

/** The result of an entry without a command. */
const SKIPPED: Applied = { result: undefined, threw: undefined };

export class Sessions {
  /** By id. The least recently used session comes first. */
  readonly #sessions = new Map<number, Session>();
  /** The session that was used last, and its id. */
  #latest: Session | undefined;
  #latestId = 0;
  /**
   * The ids of the sessions that were opened, changed or removed since `takeChanges`. Undefined unless changes are
   * being tracked.
   */
  #changed: Set<number> | undefined;

  /** Builds the table from its records. @param records those of `freeze` or `takeChanges`, in any order. */
  static restore(records: Iterable<Uint8Array>): Sessions {
    const sessions = new Sessions();
    const found = Array.from(records, (record) => {
      const [id, owner, expireMs, lastUsed, lastIndex, lastSequence, , packed] = decode(record) as SessionRecord;
      const results = new Denque<unknown>(decodeResults(packed).map(keptOf));
      return { id, session: { owner, expireMs, lastUsed, lastIndex, lastSequence, results } };
    });
    found.sort((left, right) => left.session.lastIndex - right.session.lastIndex);
    for (const { id, session } of found) sessions.#sessions.set(id, session);
    return sessions;
  }

  get size(): number {
    return this.#sessions.size;
  }

  /**
   * Applies a log entry. `execute` is called only for the session's next command in sequence. A duplicate command gets
   * its cached result.
   */
  apply<Place extends EntryPlace>(data: ByteRange, at: Place, execute: Execute<Place>): Applied {
    const { session: id, sequence, acknowledged, owner } = readSessionHeader(data);
    if (id === 0) return this.#open(owner, acknowledged, at);
    const session = id === this.#latestId ? this.#latest : this.#sessions.get(id);
    if (session === undefined || isExpired(session, at.time)) return this.#expire(id);
    if (session.owner !== owner) return refuse("ERR_SESSION_CONFLICT", `session ${id} belongs to another client`);
    this.#use(id, session, at);
    const { results } = session;
    acknowledge(session, acknowledged);
    if (sequence !== session.lastSequence + 1 || results.length >= MAX_RESULTS)
      return outOfSequence(id, session, sequence);
    const command = data.start + SESSION_HEADER_BYTES;
    const applied = command === data.end ? SKIPPED : execute(data.bytes, command, data.end, at);
    session.lastSequence++;
    results.push(keptOf(applied));
    return applied;
  }

  /**
   * The headers of the entries that would drop every cached result that may hold data. Their sequence number is 0, so each
   * counts as a duplicate, which acknowledges results and consumes no number of the session's client.
   */
  acknowledgements(): SessionHeader[] {
    return [...this.#sessions].flatMap(([id, session]) => {
      const count = session.results.toArray().findLastIndex(mayHoldData) + 1;
      if (count === 0) return [];
      return { session: id, sequence: 0, acknowledged: firstKept(session) + count, owner: session.owner };
    });
  }

  /** A frozen view of the table, with one record per session. The records are encoded lazily. */
  freeze(): { readonly count: number; readonly records: Iterable<Uint8Array> } {
    const frozen: Parameters<typeof recordOf>[] = [];
    for (const [id, { owner, expireMs, lastUsed, lastIndex, lastSequence, results }] of this.#sessions) {
      frozen.push([id, { owner, expireMs, lastUsed, lastIndex, lastSequence }, results.toArray()]);
    }
    function* records(): Generator<Uint8Array> {
      for (const [id, session, results] of frozen) yield recordOf(id, session, results);
    }
    return { count: frozen.length, records: records() };
  }

  /**
   * Starts tracking changes, for a store with one record per session.
   * @param known which sessions the store already has.
   */
  trackChanges(known: "all" | "nothing"): void {
    this.#changed = new Set(known === "all" ? [] : this.#sessions.keys());
  }

  /** The sessions that have changed since the last call. */
  takeChanges(): SessionChange[] {
    const changes: SessionChange[] = [];
    for (const id of this.#changed ?? []) {
      const session = this.#sessions.get(id);
      changes.push({ id, record: session && recordOf(id, session, session.results.toArray()) });
    }
    this.#changed?.clear();
    return changes;
  }

  /**
   * Opens a session. First evicts the least recently used sessions, as long as they have expired or the table is full.
   */
  #open(owner: number, expireMs: number, { index, time }: EntryPlace): Applied {
    for (const [id, session] of this.#sessions) {
      if (this.#sessions.size < MAX_SESSIONS && !isExpired(session, time)) break;
      this.#delete(id);
    }
    const session = {
      owner,
      expireMs,
      lastUsed: time,
      lastIndex: index,
      lastSequence: 0,
      results: new Denque<unknown>(),
    };
    this.#sessions.set(index, session);
    this.#latest = session;
    this.#latestId = index;
    this.#changed?.add(index);
    return { result: index, threw: undefined };
  }

  #delete(id: number): void {
    if (this.#sessions.delete(id)) this.#changed?.add(id);
    if (id === this.#latestId) this.#latest = undefined;
  }

  #expire(id: number): Applied {
    this.#delete(id);
    const message = `session ${id} has expired, or was removed because there were too many sessions`;
    return refuse("ERR_SESSION_EXPIRED", message);
  }

  /** Makes a session the most recently used one. */
  #use(id: number, session: Session, { index, time }: EntryPlace): void {
    session.lastUsed = time;
    session.lastIndex = index;
    this.#changed?.add(id);
    if (this.#latest === session) return;
    this.#sessions.delete(id);
    this.#sessions.set(id, session);
    this.#latest = session;
    this.#latestId = id;
  }
}

/** False for a result that only tells whether its command has succeeded. */
function mayHoldData(kept: unknown): boolean {
  return [valueOfResult(kept)].flat().some((part) => part != null && typeof part !== "boolean");
}

/** Drops the results of the commands before `sequence`. */
function acknowledge(session: Session, sequence: number): void {
  while (session.results.length > 0 && firstKept(session) < sequence) session.results.shift();
}

/** The outcome of a command that is not applied now: a duplicate, one after a gap, or one beyond `MAX_RESULTS`. */
function outOfSequence(id: number, session: Session, sequence: number): Applied {
  if (sequence <= session.lastSequence) {
    const message = `command ${sequence} of session ${id} was applied, but its result is no longer cached`;
    const position = sequence - firstKept(session);
    return position < 0
      ? refuse("ERR_SESSION_CONFLICT", message, "applied")
      : appliedOf(session.results.peekAt(position));
  }
  if (sequence !== session.lastSequence + 1) {
    return refuse("ERR_SESSION_GAP", `command ${sequence} of session ${id} came after command ${session.lastSequence}`);
  }
  return refuse("ERR_OVERLOADED", `session ${id} has ${MAX_RESULTS} results that its client has not acknowledged`);
}

/** The sequence number of the first cached result. */
function firstKept({ lastSequence, results }: Session): number {
  return lastSequence - results.length + 1;
}

function recordOf(
  id: number,
  { owner, expireMs, lastUsed, lastIndex, lastSequence }: Omit<Session, "results">,
  results: readonly unknown[],
): Uint8Array {
  const sequences = results.map((_, at) => lastSequence - results.length + 1 + at);
  const packed = encodeResults(results.map(appliedOf));
  return pack([id, owner, expireMs, lastUsed, lastIndex, lastSequence, sequences, packed] satisfies SessionRecord);
}

function isExpired({ lastUsed, expireMs }: Session, time: number): boolean {
  return time - lastUsed > expireMs;
}

function refuse(code: RaftErrorCode, message: string, outcome: Outcome = "not-applied"): Applied {
  return { result: undefined, threw: { name: "RaftError", message, refusal: { code, outcome } } };
}
