import type { StateReader } from "../../../machine/state-machine.ts";
import { decode } from "../proto/protobuf.ts";
import type { Gap } from "../proto/protobuf-fields.ts";
import { after, type Position, type Version } from "./key-history.ts";
import type { IndexReader } from "./key-index.ts";
import { Meter, WORK } from "./steps.ts";
import { messageAt, type Value } from "./versions.ts";

/** A read-only view of the keys for one request. It is all that a query gets. */
export class View {
  readonly index: IndexReader;
  readonly state: StateReader;
  /** How many more bytes of key-values the response may inline. The rest become gaps: see `results.ts`. */
  inlineBytes: number;
  /** The response's gaps in order, each with the first RangePageRequest that fills it. */
  gaps: (readonly [gap: Gap, request: Uint8Array])[] | undefined;
  readonly meter = new Meter();
  /** A query sees one revision, however many steps it takes. */
  readonly #revision: number;
  /** The record that was read last. Keys that are read together were often written together. */
  #record = "";
  #value: Value | undefined;

  constructor(index: IndexReader, state: StateReader, inlineBytes: number) {
    this.index = index;
    this.state = state;
    this.inlineBytes = inlineBytes;
    this.#revision = index.revision;
  }

  get revision(): number {
    return this.#revision;
  }

  /** The current position in the history. */
  get position(): Position {
    return after(this.#revision);
  }

  /** A version as an encoded KeyValue. */
  message({ record, place }: Version): Uint8Array {
    if (record !== this.#record) {
      this.#value = this.state.get(record) as Value;
      this.#record = record;
    }
    return messageAt(this.#value as Value, place);
  }

  /** Counts the work of reading a version's message. @returns whether the step's budget is spent. */
  spendOnRead({ bytes }: Version): boolean {
    return this.meter.spend(WORK.read + bytes / WORK.bytesPerUnit);
  }

  value(version: Version): Uint8Array {
    return decode("KeyValue", this.message(version)).value;
  }
}
