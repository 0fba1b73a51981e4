import { isObject } from "../../../base/is-object.ts";
import { ENCODED, isTagged, type Json, type Tagged } from "../../../encoding/values/format.ts";
import type { StateReader } from "../../../machine/state-machine.ts";
import { type FieldReader, stepsOf } from "../classes/index-key.ts";
import { joinRows } from "../state/join-rows.ts";
import { WHOLE_KEY } from "../state/lines.ts";
import { withPages } from "../state/pages.ts";
import { type Declaration, FIELD_PREFIX, INSTANCE_ID, NODE_PREFIX, ROOT_KEY, type Shape } from "../state/rows.ts";
import { parseWhole, stringifyWhole, type Whole } from "../state/whole.ts";
import { isRecord, mapReferences } from "../values/references.ts";
import { rowPrefix } from "./keys.ts";

/** Stands for any value that is neither a primitive nor a date. */
export const OPAQUE = {};
const INSTANCE: Tagged = { $: "ref", of: INSTANCE_ID };
/** The kinds whose `of` has their properties. */
const CONTAINERS: readonly string[] = ["Object", "dictionary", "instance", "sparse", "Array"];

/** Reads the fields of an object from the store, without the user's code. Of a large one it reads only the rows it needs. */
export class StoredObject implements FieldReader {
  /** How many characters it has read. */
  length: number;
  readonly #state: StateReader;
  readonly #name: string;
  /** The text of a small object. */
  readonly #text: string | undefined;
  #whole: Whole | undefined;
  #shape: Shape | undefined;

  constructor(state: StateReader, name: string) {
    this.#state = state;
    this.#name = name;
    this.#text = state.get(rowPrefix(name) + WHOLE_KEY) as string | undefined;
    this.length = this.#text?.length ?? 0;
  }

  get declaration(): Declaration {
    return this.#text === undefined ? this.#rootRow() : this.#small();
  }

  /** The primitive or the date at a path, an empty object for any other value, or undefined. See also runner/instance-reader.ts. */
  readonly valueAt = (path: string): unknown => leafOf(this.resolved(this.#jsonAt(path)));

  /** The elements are as {@link valueAt} returns them. */
  readonly elementsAt = (path: string): readonly unknown[] | undefined => {
    const found = this.#jsonAt(path);
    const json = this.resolved(found);
    const { $: kind, of } = Array.isArray(json) ? { $: "Array", of: json } : (tagOf(json) ?? {});
    let elements: Json[] | undefined;
    if (kind === "Array" || kind === "Set") elements = of as Json[];
    else if (kind === "sparse")
      elements = Object.entries(of as object).flatMap(([key, item]) => (isArrayIndex(key) ? [item] : []));
    else if (kind === "table" && of === "Set")
      elements = Array.from(this.entriesOf(tagOf(found)?.of as number), ([, text]) => JSON.parse(text)[0]);
    return elements?.map((element) => leafOf(this.resolved(element)));
  };

  /**
   * A text of state/whole.ts that has at least these fields, or all.
   * @returns undefined if their rows have more than `maxLength` characters.
   */
  textOf(names: readonly string[] | undefined, maxLength: number): string | undefined {
    if (this.#text !== undefined) return this.#text;
    const shape = this.#rootRow();
    const fields = shape.fields.filter(([name]) => names?.includes(name) !== false);
    const rows = new Map([[ROOT_KEY, JSON.stringify({ ...shape, fields })]]);
    const keys = new Set(fields.map(([, id]) => FIELD_PREFIX + id));
    let length = 0;
    const add = (key: string, text: string): Json => {
      const json: Json = JSON.parse(text);
      rows.set(key, text);
      length += text.length + ROW_LENGTH;
      if (!isTable(json)) mapReferences(json, (id) => id !== INSTANCE_ID && keys.add(NODE_PREFIX + id));
      return json;
    };
    // The loop also visits the keys that it adds.
    for (const key of keys) {
      const json = add(key, this.#row(key) as string);
      for (const [entry, text] of isTable(json) ? this.entriesOf(Number(key.slice(NODE_PREFIX.length))) : []) {
        add(entry, text);
        if (length > maxLength) break;
      }
      if (length > maxLength) return undefined;
    }
    const sorted = [...rows].sort(([one], [other]) => (one < other ? -1 : 1));
    return stringifyWhole(joinRows(sorted, this.#name));
  }

  /** The JSON of the fields by name, in their order. @param isWanted selects those of a large object by the keys of their rows. */
  fields(isWanted?: (row: string) => boolean): Map<string, Json> {
    if (this.#text !== undefined) return new Map(Object.entries(this.#small().fields));
    const rows = this.#rootRow().fields.map(([name, id]) => [name, FIELD_PREFIX + id] as const);
    const wanted = rows.filter(([, row]) => isWanted?.(row) !== false);
    return new Map(wanted.map(([name, row]) => [name, JSON.parse(this.#row(row) as string)]));
  }

  /** The keys and texts of the rows of a table's entries. */
  *entriesOf(table: number): Generator<readonly [key: string, text: string]> {
    const prefix = rowPrefix(this.#name);
    for (const [stored, text] of this.#state.entries({ prefix: `${prefix}${table}.` })) {
      const key = stored.slice(prefix.length);
      yield [key, this.#joined(key, text as string)];
    }
  }

  /** The JSON at a path, which may be a reference. */
  #jsonAt(path: string): Json {
    let json: Json = INSTANCE;
    for (const step of stepsOf(path)) {
      json = this.resolved(json);
      const tagged = tagOf(json);
      if (tagged?.$ === "ref") json = this.#field(step);
      else if (tagged?.class?.endsWith(ENCODED)) return OPAQUE;
      else if (tagged === undefined) json = propertyOf(json, step);
      else if (tagged.$ === "sparse" && step === "length") json = tagged.length;
      else json = CONTAINERS.includes(tagged.$) ? propertyOf(tagged.of, step) : undefined;
    }
    return json;
  }

  /** Follows a reference, unless it is to the instance. */
  resolved(json: Json): Json {
    const tagged = tagOf(json);
    return tagged?.$ === "ref" && tagged.of !== INSTANCE_ID ? this.node(tagged.of as number) : json;
  }

  #field(name: string): Json {
    if (this.#text !== undefined) return propertyOf(this.#small().fields, name);
    const field = this.#rootRow().fields.find(([other]) => other === name);
    return field && JSON.parse(this.#row(FIELD_PREFIX + field[1]) as string);
  }

  /** The JSON that a reference stands for. */
  node(id: number): Json {
    return this.#text === undefined
      ? JSON.parse(this.#row(NODE_PREFIX + id) as string)
      : this.#small().shared?.[id - 1];
  }

  #small(): Whole {
    this.#whole ??= parseWhole(this.#text as string);
    return this.#whole;
  }

  /** An absent object has no fields. */
  #rootRow(): Shape {
    this.#shape ??= JSON.parse(this.#row(ROOT_KEY) ?? '{"version":0,"fields":[],"declared":[]}') as Shape;
    return this.#shape;
  }

  #row(key: string): string | undefined {
    const text = this.#state.get(rowPrefix(this.#name) + key) as string | undefined;
    return text && this.#joined(key, text);
  }

  #joined(key: string, text: string): string {
    const joined = withPages(key, text, (page) => this.#state.get(rowPrefix(this.#name) + page) as string);
    this.length += joined.length + ROW_LENGTH;
    return joined;
  }
}

/** The overhead charged for a row on top of its text: reading it costs as much as this many characters. */
const ROW_LENGTH = 64;

function isArrayIndex(key: string): boolean {
  return String(Number(key) >>> 0) === key && key !== "4294967295";
}

function isTable(json: Json): boolean {
  return isRecord(json) && json.$ === "table";
}

function tagOf(json: Json): Tagged | undefined {
  return isObject(json) && isTagged(json) ? json : undefined;
}

function propertyOf(json: Json, name: string): Json {
  return isObject(json) && Object.hasOwn(json, name) ? Reflect.get(json, name) : undefined;
}

function leafOf(json: Json): unknown {
  if (!isObject(json)) return json;
  const { $: kind, of } = tagOf(json) ?? {};
  if (kind === "undefined") return undefined;
  if (kind === "number") return Number(of);
  if (kind === "bigint") return BigInt(of as string);
  return kind === "Date" ? new Date((of as number | null) ?? Number.NaN) : OPAQUE;
}
