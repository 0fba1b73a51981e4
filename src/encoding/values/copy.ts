import type { Classes } from "./classes.ts";
import { Decoder } from "./decoder.ts";
import { Encoder } from "./encoder.ts";
import type { Json } from "./format.ts";
import { Refusal } from "./refusal.ts";

// Copies of arguments, results and events, so that nothing that enters or leaves a call aliases the state. A copy is a
// JSON array: the value, and then the objects that it refers to more than once. Their ids are their positions in the
// array.

/**
 * Encodes a value that stands alone.
 * @param name the beginning of the path in errors.
 * @throws TypeError with the path of a part that cannot be encoded.
 */
export function serialize(value: unknown, name: string, classes: Classes): string {
  return serializeSized(value, name, classes).text;
}

/**
 * Like {@link serialize}. `bytes` is a lower bound on the value's size in any encoding, so that limits do not depend on
 * this one.
 */
export function serializeSized(value: unknown, name: string, classes: Classes): { text: string; bytes: number } {
  try {
    const encoder = new CopyEncoder(classes);
    return { text: encoder.stringify(value), bytes: encoder.bytes };
  } catch (error) {
    throw error instanceof Refusal ? error.locate(value, name) : error;
  }
}

/** Decodes what `serialize` has returned. */
export function deserialize(text: string, classes: Classes): unknown {
  const parts: Json[] = JSON.parse(text);
  return text.includes('"$"') ? decodeCopy(parts, classes) : parts[0];
}

/** The same for a text that is parsed already. The result reuses the JSON. */
export function decodeCopy(parts: readonly Json[], classes: Classes): unknown {
  const shared: object[] = [];
  const decoder = new Decoder(classes, (id) => shared[id] as object, false);
  for (let id = 1; id < parts.length; id++) shared[id] = decoder.allocate(parts[id]);
  for (let id = 1; id < parts.length; id++) decoder.fill(shared[id] as object, parts[id]);
  return decoder.decode(parts[0]);
}

/** Writes the text of one copy. */
class CopyEncoder extends Encoder {
  readonly #ids = new Map<object, number>();
  /** The objects that this pass has encoded in place, and whether it has encountered them again. */
  #seen = new Map<object, boolean>();
  /** A byte for each value, and those of strings and typed arrays. */
  bytes = 0;

  constructor(classes: Classes) {
    super(classes, false);
  }

  stringify(value: unknown): string {
    for (;;) {
      this.bytes = 0;
      const parts = [this.encode(value)];
      // The loop also visits the objects that it adds.
      for (const linked of this.#ids.keys()) parts.push(this.encodeBody(linked));
      const { size } = this.#ids;
      for (const [object, isShared] of this.#seen) if (isShared) this.#assignId(object);
      if (this.#ids.size === size) return JSON.stringify(parts);
      this.#seen = new Map();
    }
  }

  override encode(value: unknown, depth?: number, isLinked?: boolean): Json {
    this.bytes += typeof value === "string" ? value.length + 1 : 1;
    return super.encode(value, depth, isLinked);
  }

  protected override onBytes(view: NodeJS.TypedArray): void {
    this.bytes += view.byteLength;
  }

  protected link(value: object, isForced: boolean): number | undefined {
    const id = this.#ids.get(value);
    if (id !== undefined) return id;
    const isShared = this.#seen.has(value);
    if (isForced && !isShared) return this.#assignId(value);
    this.#seen.set(value, isShared);
    // Any id will do, since the pass is repeated.
    return isShared ? 0 : undefined;
  }

  #assignId(value: object): number {
    return this.#ids.set(value, this.#ids.size + 1).size;
  }
}
