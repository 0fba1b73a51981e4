import { createHash } from "node:crypto";
import { NO_CLASSES } from "../../../../encoding/values/classes.ts";
import { serialize } from "../../../../encoding/values/copy.ts";
import { Encoder } from "../../../../encoding/values/encoder.ts";
import type { RowPlace } from "../../../../machine/codec/rows.ts";
import type { SnapshotImport, StateRecord } from "../../../../machine/offers.ts";
import { SINGLETON } from "../../common/object-names.ts";
import {
  entryKey,
  FIELD_PREFIX,
  INSTANCE_ID,
  NEXT_KEY,
  NODE_PREFIX,
  ROOT_KEY,
  type Shape,
  tableText,
} from "../../state/rows.ts";
import type { KeptEvents, StoredEvent } from "../../store/events/event-log.ts";
import { EVENTS, eventKey, FORMAT, rowPrefix, VERSION } from "../../store/keys.ts";
import { IMPORTED } from "../../store/protocol.ts";
import { EVENTS_FIELD, type Head, readRecord, type StateBuilder } from "./state-format.ts";

/** Values of format 1 are trees, and not so deep that a part must be encoded by reference. */
class TreeEncoder extends Encoder {
  protected link(): undefined {
    return undefined;
  }
}

/** Converts a snapshot of format 1 into the records of the object store. Equal snapshots give equal records. */
export class ObjectImport implements SnapshotImport, StateBuilder {
  readonly #encoder = new TreeEncoder(NO_CLASSES, true);
  readonly #hash = createHash("sha256");
  readonly #fields: [name: string, id: number][] = [];
  #records: StateRecord[] = [];
  #head: Head | undefined;
  #nextId = INSTANCE_ID + 1;
  /** What the next entries belong to. The events come last. */
  #collection: { readonly id: number; readonly isMap: boolean } | "events" | undefined;
  #eventCount = 0;
  #eventLength = 0;

  add(row: RowPlace): readonly StateRecord[] {
    this.#records = [];
    this.#hash.update(row.bytes.subarray(row.start, row.end));
    readRecord(row, this);
    return this.#records;
  }

  finish(): readonly StateRecord[] {
    if (this.#head === undefined || this.#collection !== "events") throw new Error("it ends before the events");
    const { version, lastEvent } = this.#head;
    const fields = this.#fields;
    this.#records = [[FORMAT, 1]];
    // No constructor has run, or it created no fields.
    if (fields.length === 0 && lastEvent === 0) return this.#records;
    this.#addRow(ROOT_KEY, JSON.stringify({ version, fields, declared: fields.map(([name]) => name) } satisfies Shape));
    this.#addRow(NEXT_KEY, String(this.#nextId));
    const kept: KeptEvents = [lastEvent - this.#eventCount + 1, lastEvent, this.#eventLength];
    return [...this.#records, [EVENTS, kept], [VERSION, IMPORTED + this.#hash.digest("base64url")]];
  }

  head(head: Head): void {
    this.#head = head;
  }

  value(name: string, value: unknown): void {
    this.#addField(name, this.#textOf(value));
  }

  collection(name: string, kind: "Map" | "Set"): void {
    if (name === EVENTS_FIELD) {
      this.#collection = "events";
      return;
    }
    const id = this.#nextId++;
    this.#collection = { id, isMap: kind === "Map" };
    this.#addRow(NODE_PREFIX + id, tableText(kind));
    this.#addField(name, JSON.stringify({ $: "ref", of: id }));
  }

  entry(key: unknown, value: unknown): void {
    const collection = this.#collection;
    if (collection === undefined) throw new Error("it has entries outside a collection");
    if (collection === "events") this.#addEvent(key as number, serialize(value, "event", NO_CLASSES));
    else this.#addRow(entryKey(collection.id, this.#nextId++), this.#textOf(collection.isMap ? [key, value] : [key]));
  }

  #textOf(value: unknown): string {
    return JSON.stringify(this.#encoder.encode(value));
  }

  #addField(name: string, text: string): void {
    const id = this.#nextId++;
    this.#fields.push([name, id]);
    this.#addRow(FIELD_PREFIX + id, text);
  }

  #addRow(key: string, text: string): void {
    this.#records.push([rowPrefix(SINGLETON) + key, text]);
  }

  #addEvent(position: number, text: string): void {
    this.#records.push([eventKey(position), [SINGLETON, text] satisfies StoredEvent]);
    this.#eventCount++;
    this.#eventLength += text.length;
  }
}
