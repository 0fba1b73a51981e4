import { randomInt } from "node:crypto";
import { deserialize, serialize } from "node:v8";
import { brotliCompressSync, brotliDecompressSync, gunzipSync, gzipSync } from "node:zlib";
import { decodeWithin, pack } from "../../../../src/machine/codec/codec.ts";
import type {
  AnyStateMachine,
  ApplyContext,
  DurableStateMachine,
  Restoration,
  StateMachine,
  StateReader,
  StateWriter,
} from "../../../../src/machine/state-machine.ts";
import { entropy } from "../../../machine/fixtures/entropy.ts";

// One small machine, which counts names, in many variants. Each subclass has one bug, or one unusual but correct style.

type Saved = [total: number, counts: [string, number][]];

class Tally implements StateMachine<string, unknown, string, unknown> {
  counts = new Map<string, number>();
  total = 0;

  apply(name: string, _context?: ApplyContext): unknown {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
    return { name, total: ++this.total };
  }

  query(name: string): unknown {
    return this.counts.get(name) ?? 0;
  }

  snapshot(): Uint8Array | Iterable<Uint8Array> {
    return this.write([this.total, [...this.counts]]);
  }

  restore(chunks: Iterable<Uint8Array>): void {
    const [total, counts] = this.read(Buffer.concat([...chunks]));
    this.total = total;
    this.counts = new Map(counts);
  }

  write(saved: Saved): Uint8Array | Iterable<Uint8Array> {
    return Buffer.from(JSON.stringify(saved));
  }

  read(bytes: Buffer): Saved {
    return JSON.parse(bytes.toString());
  }
}

/** Its Map has another order after a restore. */
class Reordered extends Tally {
  override restore(chunks: Iterable<Uint8Array>): void {
    super.restore(chunks);
    this.counts = new Map([...this.counts].reverse());
  }
}

/** Writes a binary format of its own. */
class Binary extends Reordered {
  override write([total, counts]: Saved) {
    return new Uint8Array(new Uint32Array([total, ...counts.flatMap(([name, n]) => [name.charCodeAt(0), n])]).buffer);
  }

  override read(bytes: Buffer): Saved {
    const [total = 0, ...words] = new Uint32Array(new Uint8Array(bytes).buffer);
    const pairOf = (code: number, at: number): Saved[1] => [[String.fromCharCode(code), words[at + 1] ?? 0]];
    return [total, words.flatMap((code, at) => (at % 2 === 0 ? pairOf(code, at) : []))];
  }
}

class DurableTally implements DurableStateMachine<string, unknown, string, unknown> {
  readonly durable = true;

  apply(name: string, _context: ApplyContext, state: StateWriter): unknown {
    const count = Number(state.get(name) ?? 0) + 1;
    state.put(name, count);
    return count;
  }

  query(name: string, state: StateReader): unknown {
    return state.get(name) ?? 0;
  }
}

/** Restores a leader's snapshot while it arrives. */
class Gradual extends Tally {
  beginRestore(): Restoration {
    const chunks: Uint8Array[] = [];
    return { add: (chunk) => void chunks.push(chunk), finish: () => this.restore(chunks) };
  }
}

/** Its state is one array of bytes, which holds a count for each name. */
class Bytes implements StateMachine<string, unknown, string, unknown> {
  bytes = new Uint8Array(128);

  apply(name: string): unknown {
    return ++(this.bytes[name.charCodeAt(0)] as number);
  }

  query(name: string): unknown {
    return this.bytes[name.charCodeAt(0)];
  }

  snapshot(): Uint8Array | Iterable<Uint8Array> {
    return this.bytes;
  }

  restore(chunks: Iterable<Uint8Array>): void {
    this.bytes = new Uint8Array(Buffer.concat([...chunks]));
  }
}

class LiveGenerator extends Tally {
  override *snapshot() {
    yield Buffer.from(`[${this.total},`);
    yield Buffer.from(`${JSON.stringify([...this.counts])}]`);
  }
}

class LiveBytes extends Bytes {
  override *snapshot() {
    yield this.bytes.subarray(0, 1);
    yield this.bytes.subarray(1);
  }
}

class Additive extends Tally {
  override restore(chunks: Iterable<Uint8Array>) {
    const [total, counts] = this.read(Buffer.concat([...chunks]));
    this.total = total;
    for (const [name, count] of counts) this.counts.set(name, (this.counts.get(name) ?? 0) + count);
  }
}

let commandsOfAllInstances = 0;

export const BUGS = {
  "a result from process.hrtime": class extends Tally {
    override apply(name: string) {
      return { done: super.apply(name), at: process.hrtime.bigint() };
    }
  },
  "an error message from node:crypto": class extends Tally {
    override apply(): never {
      throw new Error(`request ${entropy(2 ** 40)} failed`);
    }
  },
  "a counter in a module variable": class extends Tally {
    override apply() {
      return ++commandsOfAllInstances;
    }
  },
  "a random value that only the state has": class extends Binary {
    override apply(name: string) {
      this.counts.set("?", entropy(2 ** 30));
      return super.apply(name);
    }
  },
  "a random order that only the state has": class extends Tally {
    override apply(name: string) {
      const result = super.apply(name);
      this.counts = new Map(shuffled([...this.counts]));
      return result;
    }
  },
  "a snapshot without a field that results show": class extends Tally {
    override write([, counts]: Saved) {
      return super.write([0, counts]);
    }
  },
  "a snapshot without a field that only queries show": class extends Tally {
    commands = 0;
    override apply(name: string) {
      this.commands++;
      return super.apply(name);
    }
    override query() {
      return { commands: this.commands };
    }
  },
  "a restore that drops a field that nothing shows": class extends Tally {
    override query() {
      return this.total;
    }
    override read(bytes: Buffer): Saved {
      return [super.read(bytes)[0], []];
    }
  },
  "a cache that is never cleared": class extends Tally {
    cached: number | undefined;
    override query() {
      this.cached ??= this.total;
      return this.cached;
    }
  },
  "a cache that is never cleared, in a query that reads the clock": class extends Tally {
    cached: number | undefined;
    override query() {
      this.cached ??= this.total;
      return { total: this.cached, at: Date.now() };
    }
  },
  "a query that deletes what has expired": class extends Tally {
    override apply(name: string) {
      this.counts.set("until", Date.now());
      return super.apply(name);
    }
    override query(name: string) {
      if (Date.now() > (this.counts.get("until") ?? Number.POSITIVE_INFINITY)) this.counts.delete(name);
      return super.query(name);
    }
  },
  "a frozenView that is a generator over the live state": class extends LiveGenerator {
    readonly frozenView = true;
  },
  "a frozenView that yields live bytes after a header": class extends LiveBytes {
    readonly frozenView = true;
  },
  "a beginRestore that adds to the state": class extends Additive {
    beginRestore = Gradual.prototype.beginRestore;
  },
  "a beginRestore that drops a field": class extends Gradual {
    override beginRestore(): Restoration {
      const { add, finish } = super.beginRestore();
      return {
        add,
        finish: () => {
          finish();
          this.counts.delete("a");
        },
      };
    }
  },
  "a beginRestore that clears the state at once": class extends Gradual {
    override beginRestore() {
      this.counts.clear();
      return super.beginRestore();
    }
  },
  "an applyEncoded that applies a command and returns undefined": class extends Tally {
    applyEncoded(bytes: Uint8Array, start: number, end: number) {
      this.apply(decodeWithin(bytes, start, end) as string);
    }
  },
  "an applyEncoded with another result": class extends Tally {
    applyEncoded(bytes: Uint8Array, start: number, end: number) {
      return [this.apply(decodeWithin(bytes, start, end) as string)];
    }
  },
  "an applyEncoded that keeps the log's bytes": class extends Tally {
    last: Uint8Array = new Uint8Array();
    override apply(name: string) {
      return this.#swap(pack(name));
    }
    applyEncoded(bytes: Uint8Array, start: number, end: number) {
      return this.#swap(bytes.subarray(start, end));
    }
    override snapshot = () => this.last;
    override restore(chunks: Iterable<Uint8Array>) {
      this.last = Buffer.concat([...chunks]);
    }
    #swap(command: Uint8Array) {
      const before = [...this.last];
      this.last = command;
      return before;
    }
  },
  "a prepareQuery that changes an answer": class extends Tally {
    *prepareQuery(name: string) {
      yield this.counts.delete(name);
    }
  },
  "a query that writes": class extends Tally {
    override query(name: string) {
      this.total++;
      return super.query(name);
    }
  },
  "durable: a stored value from node:crypto": class extends DurableTally {
    override apply(name: string, context: ApplyContext, state: StateWriter) {
      state.put("salt", { value: entropy(2 ** 40) });
      return super.apply(name, context, state);
    }
  },
  "durable: a result from a field": class extends DurableTally {
    commands = 0;
    override apply(name: string, context: ApplyContext, state: StateWriter) {
      return [super.apply(name, context, state), ++this.commands];
    }
  },
  "durable: an opened that does not rebuild a field": class extends DurableTally {
    total = 0;
    opened(state: StateReader) {
      this.total = [...state.entries()].length;
    }
    override apply(name: string, context: ApplyContext, state: StateWriter) {
      return [super.apply(name, context, state), ++this.total];
    }
  },
  "durable: a cache that is never cleared": class extends DurableTally {
    readonly cache = new Map<string, unknown>();
    override query(name: string, state: StateReader) {
      if (!this.cache.has(name)) this.cache.set(name, super.query(name, state));
      return this.cache.get(name);
    }
  },
};

export const STYLES = {
  "a Map in another order after a restore": Reordered,
  "a binary format of its own": Binary,
  "a result that is part of the state": class extends Tally {
    readonly latest = { total: 0 };
    override apply(name: string) {
      super.apply(name);
      return Object.assign(this.latest, { total: this.total });
    }
  },
  "a generator over the live state": LiveGenerator,
  "a generator that yields live bytes after a header": LiveBytes,
  "a restore that adds to the state": Additive,
  "a generator of one chunk": class extends Tally {
    override *snapshot() {
      yield Buffer.from(JSON.stringify([this.total, [...this.counts]]));
    }
  },
  "node:v8": class extends Reordered {
    override write = (saved: Saved) => serialize({ total: saved[0], counts: new Map(saved[1]) });
    override read(bytes: Buffer): Saved {
      const { total, counts } = deserialize(bytes);
      return [total, [...counts]];
    }
  },
  "node:v8 after a header": class extends Tally {
    names: string[] = [];
    override apply(name: string) {
      return this.names.push(name) > 5 ? this.names.shift() : undefined;
    }
    override snapshot = () => [Buffer.from("v1"), serialize(this.names)];
    override restore(chunks: Iterable<Uint8Array>) {
      this.names = deserialize(Buffer.concat([...chunks]).subarray(2));
    }
  },
  gzip: class extends Reordered {
    override write = (saved: Saved) => gzipSync(JSON.stringify(saved));
    override read = (bytes: Buffer) => super.read(gunzipSync(bytes));
  },
  Brotli: class extends Reordered {
    override write = (saved: Saved) => brotliCompressSync(JSON.stringify(saved), { params: { 1: 1 } });
    override read = (bytes: Buffer) => super.read(brotliDecompressSync(bytes));
  },
  "chunks of random sizes, after a random salt": class extends Tally {
    override write(saved: Saved) {
      const bytes = Buffer.from(`${randomInt(1e8, 1e9)}:${JSON.stringify(saved)}`);
      const cut = randomInt(1, bytes.length);
      return [bytes.subarray(0, cut), bytes.subarray(cut)];
    }
    override read = (bytes: Buffer) => super.read(bytes.subarray(10));
  },
  "results whose keys are in another order after a restore": class extends Reordered {
    override apply(name: string) {
      super.apply(name);
      return Object.fromEntries(this.counts);
    }
  },
  "the clock, Math.random and errors in apply": class extends Tally {
    override apply(name: string) {
      if (Math.random() < 0.3) throw new RangeError(`not at ${Date.now()}`);
      return [super.apply(name), new Date(), Math.random()];
    }
  },
  "a cache that apply and restore clear": class extends Tally {
    cached: number | undefined;
    override apply(name: string) {
      this.cached = undefined;
      return super.apply(name);
    }
    override query() {
      this.cached ??= this.total;
      return this.cached;
    }
    override restore(chunks: Iterable<Uint8Array>) {
      this.cached = undefined;
      super.restore(chunks);
    }
  },
  "a query that reads the clock": class extends Tally {
    override query() {
      return Date.now() > Date.UTC(2026, 6);
    }
  },
  "a query that returns the time and random numbers": class extends Tally {
    override query() {
      return [Date.now(), new Date(), performance.now(), Math.random(), crypto.randomUUID()];
    }
  },
  "a generator over a copy, which records the time": class extends Tally {
    readonly frozenView = true;
    override *write(saved: Saved) {
      yield Buffer.from(JSON.stringify([...saved, Date.now(), Math.random()]));
    }
  },
  "a snapshot that is the live bytes": Bytes,
  "a snapshot that is an array of live bytes": class extends Bytes {
    override snapshot() {
      return [this.bytes.subarray(0, 1), this.bytes.subarray(1)];
    }
  },
  "one buffer for all chunks": class extends Tally {
    override *write(saved: Saved) {
      const buffer = new Uint8Array(1);
      for (const byte of Buffer.from(JSON.stringify(saved))) yield buffer.fill(byte);
    }
  },
  "a beginRestore": Gradual,
  "an async restore without await": class extends Tally {
    override async restore(chunks: Iterable<Uint8Array>) {
      super.restore(chunks);
    }
  },
  "an async generator as prepareQuery": class extends Tally {
    async *prepareQuery() {
      yield;
    }
  },
  durable: DurableTally,
};

/** A peer refuses these when it calls the method. */
export const REFUSED = {
  "an async snapshot": class extends Tally {
    override write = (async () => new Uint8Array()) as never;
  },
  "a snapshot that is a string": class extends Tally {
    override write = JSON.stringify as never;
  },
  "a restore that awaits": class extends Tally {
    override async restore(chunks: Iterable<Uint8Array>) {
      super.restore(await Promise.resolve([...chunks]));
    }
  },
  "a restore that reads its chunks twice": class extends Tally {
    override restore(chunks: Iterable<Uint8Array>) {
      if ([...chunks].length > 0) super.restore(chunks);
    }
  },
  "a Restoration that awaits": class extends Gradual {
    override beginRestore(): Restoration {
      const { add, finish } = super.beginRestore();
      return { add: async (chunk) => add(await Promise.resolve(chunk)), finish };
    }
  },
};

export type Variant = keyof typeof BUGS | keyof typeof STYLES | keyof typeof REFUSED;

function shuffled<Item>(items: readonly Item[]): Item[] {
  const left = [...items];
  return items.flatMap(() => left.splice(entropy(left.length), 1));
}

/** The variant that the option names. */
export default function Machine({ variant }: { readonly variant: Variant }): AnyStateMachine {
  return new { ...BUGS, ...STYLES, ...REFUSED }[variant]() as AnyStateMachine;
}

const drawName = (random: () => number) => "abcde".charAt(Math.floor(random() * 5));

export const simulation = { command: drawName, query: drawName };
