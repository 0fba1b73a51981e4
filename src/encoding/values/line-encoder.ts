import type { Classes } from "./classes.ts";
import { tagOf } from "./decoder.ts";
import { checkProperty, Encoder, LONG_CONTAINER, lockOf } from "./encoder.ts";
import type { Json, Lock, Tagged } from "./format.ts";

// Writes the lines of exact-copy.ts. Work is measured in weight, of which each value has 1. No clock is read, so equal
// values have equal texts.

/** A piece ends at this weight, after about a millisecond. */
const PIECE_WEIGHT = 4_096;
/** The weight of a character of a string, or of a byte of a typed array. */
const BYTE_WEIGHT = 1 / 32;
/** Only long strings or typed arrays bring an object that is encoded in place beyond this weight. */
const HEAVY_WEIGHT = 4 * PIECE_WEIGHT;
/** The first pass writes a text up to this weight, which is about 2 MB. */
const DRAFT_WEIGHT = 32 * PIECE_WEIGHT;

/** What a caller may add to the encoding. */
export interface LineOptions {
  /** Returns the lock under which an object is stored. Default: the one that it has. */
  readonly findLock?: typeof lockOf;
  /** Gets each object that is encoded, at least once. */
  readonly onObject?: (value: object) => void;
}

/** A container whose members have lines of their own. */
interface Long {
  /** Its JSON without the members. */
  readonly empty: Tagged;
  /** Undefined unless its members are properties. */
  readonly keys: readonly string[] | undefined;
  /** By the position of their first member, the lines whose members are their own JSON. */
  readonly plainLines: Map<number, { readonly count: number; readonly weight: number }>;
}

/**
 * Encodes one value, which must not change meanwhile. An object is written in place unless it is shared, which only the
 * end of a pass can tell. So there are two passes, of which neither keeps what it has encoded.
 */
export class LineEncoder extends Encoder {
  readonly #root: unknown;
  readonly #findLock: typeof lockOf;
  readonly #onObject: LineOptions["onObject"];
  /** The objects that the first pass has encountered. Undefined after it. */
  #seen: Set<object> | undefined = new Set();
  readonly #shared = new Set<object>();
  /** Both passes use these, since listing the keys of a container cannot be interrupted. */
  readonly #longs = new Map<object, Long>();
  /** Objects with few members but much weight, as that of long strings. The second pass takes them for long. */
  readonly #heavy = new Set<object>();
  /** Set from `postpones` until `encodeBody` returns for that container. */
  #postponed: Pick<Long, "keys"> | undefined;
  #ids = new Map<object, number>();
  /** The text and the weight of the present piece. */
  #text = "";
  #weight = 0;
  /** The weight of the earlier pieces. */
  #pastWeight = 0;

  constructor(root: unknown, classes: Classes, { findLock = lockOf, onObject }: LineOptions) {
    super(classes, true);
    this.#root = root;
    this.#findLock = findLock;
    this.#onObject = onObject;
  }

  /** Whether the pieces of the first pass are the text, so that no second one is needed. */
  get isDraftValid(): boolean {
    return this.#shared.size === 0 && this.#pastWeight + this.#weight <= DRAFT_WEIGHT;
  }

  /** Whether the whole value has had the weight of at most one piece in the first pass. */
  get isSmall(): boolean {
    return this.#pastWeight <= PIECE_WEIGHT;
  }

  /**
   * Runs the next pass. The first one finds every refusal, and its pieces are empty once it cannot be valid.
   * @throws Refusal
   */
  *pass(): Generator<string> {
    this.#ids = new Map();
    let parts = [this.encode(this.#root)];
    let lead = "[";
    const writeParts = () => {
      if (parts.length > 0) this.#write(() => lead + listOf(parts));
      parts = [];
      lead = "\n,";
    };
    // The loop also visits the objects that it adds.
    for (const linked of this.#ids.keys()) {
      if (this.#weight >= PIECE_WEIGHT) {
        writeParts();
        yield this.#takePiece();
      }
      const json = this.#longs.has(linked) ? undefined : this.encodeBody(linked);
      const long = this.#longs.get(linked);
      if (long === undefined) parts.push(json);
      else {
        writeParts();
        yield* this.#writeLong(linked, long);
      }
    }
    writeParts();
    this.#write(() => "]");
    const last = this.#takePiece();
    this.#seen = undefined;
    yield last;
  }

  *#writeLong(container: object, long: Long): Generator<string> {
    const { of, ...tag } = long.empty;
    // It ends with the two brackets that close the members and the tag.
    const empty = JSON.stringify({ ...tag, of });
    this.#write(() => `\n,${empty.slice(0, -2)}`);
    const rest = membersOf(container, long);
    for (let at = 0; ;) {
      if (this.#weight >= PIECE_WEIGHT) yield this.#takePiece();
      const members = this.#takePlainLine(rest, at, long) ?? this.#encodeLine(rest, at, long);
      if (members.length === 0) break;
      const lead = at === 0 ? "\n" : "\n,";
      this.#write(() => lead + (long.keys === undefined ? listOf(members) : members.map(propertyOf).join()));
      at += members.length;
    }
    this.#write(() => `\n${empty.slice(-2)}`);
  }

  /** Encodes members until the piece is full. */
  #encodeLine(rest: Iterator<unknown>, at: number, { empty, keys, plainLines }: Long): Json[] {
    const hasPairs = keys !== undefined || empty.$ === "Map";
    const before = this.#weight;
    const members: Json[] = [];
    let isPlain = true;
    const encode = (value: unknown) => {
      const json = this.encode(value);
      isPlain &&= json === value;
      return json;
    };
    while (this.#weight < PIECE_WEIGHT) {
      const { done, value } = rest.next();
      if (done) break;
      members.push(hasPairs ? (value as unknown[]).map(encode) : encode(value));
    }
    const weight = this.#weight - before;
    if (isPlain && weight <= HEAVY_WEIGHT) plainLines.set(at, { count: members.length, weight });
    return members;
  }

  /** The members of a line that the first pass has found plain. That holds only if none of their objects is shared. */
  #takePlainLine(rest: Iterator<unknown>, at: number, { plainLines }: Long): Json[] | undefined {
    const line = this.#shared.size === 0 ? plainLines.get(at) : undefined;
    if (line === undefined) return undefined;
    this.#weight += line.weight;
    const members: Json[] = [];
    while (members.length < line.count) {
      const { done, value } = rest.next();
      if (done) break;
      members.push(value);
    }
    return members;
  }

  #write(text: () => string): void {
    if (this.#seen === undefined || this.isDraftValid) this.#text += text();
  }

  #takePiece(): string {
    const text = this.#text;
    this.#pastWeight += this.#weight;
    this.#text = "";
    this.#weight = 0;
    return text;
  }

  override encode(value: unknown, depth?: number, isLinked?: boolean): Json {
    this.#weight += typeof value === "string" ? 1 + value.length * BYTE_WEIGHT : 1;
    // A member cannot be interrupted, so the remaining objects of a large one become parts.
    return super.encode(value, depth, isLinked || this.#weight > 2 * PIECE_WEIGHT);
  }

  override encodeBody(value: object, depth?: number): Json {
    this.#onObject?.(value);
    const before = this.#weight;
    const json = super.encodeBody(value, depth);
    if (this.#weight - before > HEAVY_WEIGHT) this.#heavy.add(value);
    if (this.#postponed === undefined) return json;
    this.#longs.set(value, { empty: tagOf(json), keys: this.#postponed.keys, plainLines: new Map() });
    this.#postponed = undefined;
    return { $: "ref", of: this.#idOf(value) };
  }

  protected override postpones(container: object, size: number, keys?: readonly string[]): boolean {
    if (size < LONG_CONTAINER && !this.#heavy.has(container)) return false;
    this.#postponed = { keys };
    return true;
  }

  protected link(value: object, isForced: boolean): number | undefined {
    const seen = this.#seen;
    if (seen === undefined) {
      return isForced || this.#shared.has(value) || this.#longs.has(value) ? this.#idOf(value) : undefined;
    }
    const { size } = seen;
    if (seen.add(value).size > size) return isForced ? this.#idOf(value) : undefined;
    this.#shared.add(value);
    // Any id will do, since the pass is repeated.
    return 0;
  }

  #idOf(value: object): number {
    return this.#ids.getOrInsert(value, this.#ids.size + 1);
  }

  protected override onBytes(view: NodeJS.TypedArray): void {
    this.#weight += view.byteLength * BYTE_WEIGHT;
  }

  protected override lockOf(value: object): Lock | undefined {
    return this.#findLock(value);
  }
}

/** A property becomes a pair, like the entry of a Map. */
function membersOf(container: object, { empty, keys }: Long): Iterator<unknown> {
  if (keys !== undefined) return keys.values().map((key) => [key, checkProperty(container, key)]);
  if (empty.$ === "Map") return Map.prototype.entries.call(container);
  return empty.$ === "Set" ? Set.prototype.values.call(container) : Array.prototype.values.call(container);
}

/** The text of an array without its brackets. */
function listOf(items: readonly Json[]): string {
  return JSON.stringify(items).slice(1, -1);
}

function propertyOf(pair: Json): string {
  const [key, json] = pair as Json[];
  return `${JSON.stringify(key)}:${JSON.stringify(json)}`;
}
