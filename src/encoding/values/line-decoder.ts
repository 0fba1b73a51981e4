import type { Classes } from "./classes.ts";
import { Decoder } from "./decoder.ts";
import type { Json, Lock, Tagged } from "./format.ts";

/** A long container whose last line is yet to come. */
interface Open {
  readonly target: object;
  readonly empty: Tagged;
  /** Whether one of its lines waits. The later ones must too, since members have an order. */
  isWaiting: boolean;
}

/** Reads the lines of one text of exact-copy.ts, and keeps none of them. */
export class LineDecoder extends Decoder {
  /** By id. The value itself has id 0, and is decoded last. */
  readonly #objects: object[];
  #root: Json;
  #open: Open | undefined;
  /** Contents that may refer to parts which are yet to come. */
  readonly #waiting: (readonly [target: object, json: Json])[] = [];
  readonly #locks: (readonly [target: object, lock: Lock])[] = [];
  /** Whether the JSON at hand is known to have no tags. */
  #isPlain = false;

  constructor(classes: Classes) {
    const objects: object[] = [];
    super(classes, (id) => objects[id] as object);
    this.#objects = objects;
  }

  /** Takes the next line, unless it is the last. @throws SyntaxError; TypeError if a codec fails. */
  add(line: string): void {
    if (this.#open !== undefined) {
      if (line === "]}" || line === "}}") this.#open = undefined;
      else this.#addMembers(line, this.#open);
    } else if (line.endsWith("[")) this.#openLong(JSON.parse(`${line.slice(1)}]}`));
    else if (line.endsWith("{")) this.#openLong(JSON.parse(`${line.slice(1)}}}`));
    else for (const part of JSON.parse(`[${line.slice(1)}]`)) this.#addPart(part);
  }

  /** Takes the last line. @returns the value, whose objects lack their locks. @throws as `add` does. */
  finish(line: string): unknown {
    if (line.endsWith("]")) this.add(line.slice(0, -1));
    if (!line.endsWith("]") || this.#open !== undefined) throw new SyntaxError("the text of a value ends too early");
    // Each JSON becomes garbage once it is used.
    const waiting = this.#waiting.reverse();
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) this.fill(...next);
    return this.decode(this.#root);
  }

  applyLocks(): void {
    for (const [target, lock] of this.#locks) super.lock(target, lock);
  }

  #addPart(json: Json): void {
    if (this.#objects.length === 0) {
      this.#root = json;
      this.#objects.length = 1;
      return;
    }
    const target = this.allocate(json);
    this.#objects.push(target);
    this.#waiting.push([target, json]);
  }

  #openLong(empty: Tagged): void {
    const target = this.allocate(empty);
    this.#objects.push(target);
    this.fill(target, empty);
    this.#open = { target, empty, isWaiting: false };
  }

  #addMembers(line: string, open: Open): void {
    const text = line.startsWith(",") ? line.slice(1) : line;
    const { $, of, length } = open.empty;
    const json = { $, length, of: JSON.parse(Array.isArray(of) ? `[${text}]` : `{${text}}`) };
    const isPlain = !line.includes('"$"');
    open.isWaiting ||= !isPlain && line.includes('"$":"ref"');
    if (open.isWaiting) {
      this.#waiting.push([open.target, json]);
      return;
    }
    this.#isPlain = isPlain;
    this.fill(open.target, json);
    this.#isPlain = false;
  }

  override decode(json: Json): unknown {
    return this.#isPlain ? json : super.decode(json);
  }

  protected override lock(target: object, lock: Lock): void {
    this.#locks.push([target, lock]);
  }
}
