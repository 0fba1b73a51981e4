import { mergeChanges } from "../../../base/merge-changes.ts";
import { sortedKeysOf } from "../../../base/sorted-keys.ts";
import { fitted } from "../../../base/system/memory-limit.ts";
import {
  BLIND_DELETE,
  type BuiltInWriter,
  blindDelete,
  DEFER,
  INSERT,
  insert,
  PUT_TEXT,
  putText,
} from "../../../machine/built-in-writer.ts";
import { pack } from "../../../machine/codec/codec.ts";
import type { StateRange, StateReader, StateWriter } from "../../../machine/state-machine.ts";

import type { Version } from "./protocol.ts";
import { versionOf } from "./version.ts";

/** A snapshot is dropped once it has this many characters, with an overhead for each key. */
const MAX_LENGTH = fitted(32 << 20);
const KEY_OVERHEAD = 128;
/** It is also dropped if it is not read for this many milliseconds of the log's time. */
const IDLE_MS = 30_000;
/** A string that sorts after every key, since it is longer than a key may be. */
const AFTER_ALL = "\uffff".repeat(1_200);

/**
 * The earlier versions of the state that a replica holds for read-only executors. Any other executor keeps the version from
 * changing under a method by queueing for the commit lease, but that takes a command.
 *
 * A snapshot is copy-on-write: it has the old value of each key that was written since. So writes cost nothing more while
 * none is held. Snapshots are a cache in memory: a reader that has lost its own gets the latest version, and starts over.
 */
export class Snapshots {
  /** By the id of their executor. */
  readonly #held = new Map<string, Snapshot>();

  /** Holds the latest version for an executor, in place of its previous one. */
  hold(executor: string, state: StateReader): void {
    this.#held.set(executor, new Snapshot(versionOf(state)));
  }

  /** The state in this version if that is held, and otherwise the latest one, which is `state`. */
  at(version: Version | undefined, state: StateReader): StateReader {
    if (version === undefined || version === versionOf(state)) return state;
    return [...this.#held.values()].find((snapshot) => snapshot.version === version)?.over(state) ?? state;
  }

  /**
   * The writer through which a command must change the state.
   * @param time the log's.
   */
  writerFor(state: StateWriter, time: number): StateWriter {
    if (this.#held.size === 0) return state;
    const latest = versionOf(state);
    for (const [executor, snapshot] of this.#held) {
      snapshot.idleSince ??= time;
      if (time - snapshot.idleSince > IDLE_MS) this.#held.delete(executor);
      // Commands such as the steps of a build leave the version as it is, and readers have seen their writes.
      else if (snapshot.version === latest) snapshot.clear();
    }
    return observed(state, (key) => this.#save(key, state));
  }

  #save(key: string, state: StateReader): void {
    for (const [executor, snapshot] of this.#held) {
      snapshot.save(key, state);
      if (snapshot.length > MAX_LENGTH) this.#held.delete(executor);
    }
  }
}

/** The last state that had a version, as its differences from the latest state. */
class Snapshot {
  readonly version: Version;
  /** An estimate of its size, in characters. */
  length = 0;
  /** The time of the first command after it was last read. */
  idleSince: number | undefined;
  /** Undefined stands for a key that was absent. */
  #values = new Map<string, unknown>();
  #keys = sortedKeysOf();

  constructor(version: Version) {
    this.version = version;
  }

  /** Must precede each write of a key. */
  save(key: string, state: StateReader): void {
    if (this.#values.has(key)) return;
    const value = state.get(key);
    this.#values.set(key, value);
    this.#keys.set(key, undefined);
    this.length += KEY_OVERHEAD + key.length + (typeof value === "string" ? value : pack(value ?? null)).length;
  }

  clear(): void {
    [this.#values, this.#keys, this.length] = [new Map(), sortedKeysOf(), 0];
  }

  over(latest: StateReader): StateReader {
    this.idleSince = undefined;
    return {
      get: (key) => (this.#values.has(key) ? this.#values.get(key) : latest.get(key)),
      entries: (range) => this.#entries(latest, range),
    };
  }

  *#entries(latest: StateReader, range: StateRange = {}): Generator<readonly [string, unknown]> {
    const { prefix = "", from = "", to = AFTER_ALL, reverse } = range;
    const bounds = {
      from: [from, prefix].sort()[1] as string,
      to: [to, prefix + AFTER_ALL].sort()[0] as string,
      reverse,
    };
    const changes = { keys: () => this.#keys, value: (key: string) => this.#values.get(key) };
    for (const { key, value } of mergeChanges(recordsOf(latest, range), changes, bounds)) yield [key, value];
  }
}

function* recordsOf(state: StateReader, range: StateRange) {
  for (const [key, value] of state.entries(range)) yield { key, value };
}

/** A writer that reports each key before it writes it. It defers nothing, since a deferred write must not read. */
function observed(state: StateWriter, beforeWrite: (key: string) => void): StateWriter {
  const reported = (key: string) => {
    beforeWrite(key);
    return key;
  };
  const writer: BuiltInWriter = {
    get: (key) => state.get(key),
    entries: (range) => state.entries(range),
    put: (key, value) => state.put(reported(key), value),
    delete: (key) => state.delete(reported(key)),
    [BLIND_DELETE]: (key) => blindDelete(state, reported(key)),
    [INSERT]: (key, value) => insert(state, reported(key), value),
    [PUT_TEXT]: (key, text) => putText(state, reported(key), text),
    [DEFER]: (write) => write(writer),
  };
  return writer;
}
