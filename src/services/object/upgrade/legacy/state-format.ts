import { decodeWithin, packTransient } from "../../../../machine/codec/codec.ts";
import { joinRows, type RowPlace } from "../../../../machine/codec/rows.ts";
import { receive, send } from "./sent.ts";

/*
 * A snapshot of an object: records, encoded as commands are, in the rows of `machine/codec/rows.ts`.
 *
 *     [0, format, code, version, lastEvent, seed]  first; snapshots of earlier versions have no seed
 *     [1, name, value]                             a field
 *     [2, name]                                    a field with a Map; its entries follow
 *     [3, name]                                    a field with a Set; its items follow
 *     [4, [key, value, key, value, ...]]           entries of the collection before; of a Set, the values are undefined
 *
 * The last collection has the events by position. Equal states give equal bytes.
 */
const FORMAT = 1;
/** Small, since the entries of a record are encoded in one go. */
const ENTRIES_PER_RECORD = 16;

/** The name under which the events are stored. */
export const EVENTS_FIELD = "";

/** The metadata of a snapshot: everything but the object's fields. */
export interface Head {
  /** The code that executed the calls so far; see `ObjectClass.code`. Undefined if there is no object yet. */
  readonly code: string | undefined;
  /** The class's version, whose fields these are. */
  readonly version: number;
  readonly lastEvent: number;
  /** The seed for the calls' random numbers; see `Begin`. Undefined if an earlier version began the log. */
  readonly seed: number | undefined;
}

/** A field as it was at one moment. */
export type FrozenField =
  | { readonly name: string; readonly kind: "value"; readonly value: unknown }
  | {
      readonly name: string;
      readonly kind: "Map" | "Set";
      readonly entries: Iterable<readonly [key: unknown, value: unknown]>;
    };

/** Encodes a state, piece by piece as the chunks are read. */
export function encodeState(head: Head, fields: readonly FrozenField[]): Iterable<Uint8Array> {
  return joinRows(records(head, fields));
}

/** Each record is valid only until the next one is generated. */
function* records(head: Head, fields: readonly FrozenField[]): Generator<Uint8Array> {
  yield packTransient([0, FORMAT, head.code, head.version, head.lastEvent, head.seed]);
  for (const field of fields) {
    if (field.kind === "value") yield packTransient([1, field.name, send(field.value, field.name)]);
    else {
      yield packTransient([field.kind === "Map" ? 2 : 3, field.name]);
      let entries: unknown[] = [];
      for (const [key, value] of field.entries) {
        if (entries.push(send(key, field.name), send(value, field.name)) < 2 * ENTRIES_PER_RECORD) continue;
        yield packTransient([4, entries]);
        entries = [];
      }
      if (entries.length > 0) yield packTransient([4, entries]);
    }
  }
}

/** Receives the content of a snapshot, in order. */
export interface StateBuilder {
  head(head: Head): void;
  value(name: string, value: unknown): void;
  collection(name: string, kind: "Map" | "Set"): void;
  entry(key: unknown, value: unknown): void;
}

/** Passes the content of a record to the builder. */
export function readRecord({ bytes, start, end }: RowPlace, builder: StateBuilder): void {
  const record = decodeWithin(bytes, start, end);
  const [kind, ...content]: unknown[] = Array.isArray(record) ? record : [];
  const [name, value] = content;
  switch (kind) {
    case 0: {
      const [format, code, version, lastEvent, seed] = content;
      if (format !== FORMAT) throw new Error(`a snapshot of format ${format}, expected ${FORMAT}`);
      builder.head({ code, version, lastEvent, seed } as Head);
      break;
    }
    case 1:
      builder.value(name as string, receive(value));
      break;
    case 2:
    case 3:
      builder.collection(name as string, kind === 2 ? "Map" : "Set");
      break;
    case 4: {
      const entries = name as unknown[];
      for (let at = 0; at < entries.length; at += 2) builder.entry(receive(entries[at]), receive(entries[at + 1]));
      break;
    }
    default:
      throw new Error("it is not that of a replicated object");
  }
}
