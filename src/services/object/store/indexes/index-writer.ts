import { blindDelete } from "../../../../machine/built-in-writer.ts";
import type { StateWriter } from "../../../../machine/state-machine.ts";
import { entryOf, type Placement } from "../../classes/index-key.ts";
import { DUPLICATE, entryPrefix, INVALID, problemPrefix } from "../keys.ts";
import type { StoredIndex, Verification } from "../protocol.ts";

/** Changes the entries and problems of one index. */
export interface IndexWriter {
  add(id: string, placement: Placement): void;
  remove(id: string, placement: Placement): void;
  /** The index with its counts brought up to date. It is the same object if they have not changed. */
  result(): StoredIndex;
}

export function writerOf(state: StateWriter, index: StoredIndex): IndexWriter {
  const { verification } = index;
  if (verification === undefined || verification.pass === "done") return new BlindWriter(state, index);
  return new RepairingWriter(state, index, verification);
}

/** Relies on the invariant of indexes.ts, which spares it most reads. */
class BlindWriter implements IndexWriter {
  readonly #state: StateWriter;
  readonly #index: StoredIndex;
  readonly #entries: string;
  readonly #problems: string;
  #count: number;

  constructor(state: StateWriter, index: StoredIndex) {
    this.#state = state;
    this.#index = index;
    this.#entries = entryPrefix(index.id);
    this.#problems = problemPrefix(index.id);
    this.#count = index.problems;
  }

  add(id: string, placement: Placement): void {
    const { key, isExclusive, problem } = placement;
    const entry = this.#entries + entryOf(placement, id);
    if (problem !== undefined) this.#addProblem(INVALID + id, [id, problem]);
    else if (isExclusive && this.#state.get(entry) !== undefined) this.#addProblem(DUPLICATE + key + id, [id, key]);
    else this.#state.put(entry, id);
  }

  remove(id: string, placement: Placement): void {
    const { key, isExclusive, problem } = placement;
    const entry = this.#entries + entryOf(placement, id);
    const mayBeShared = isExclusive && this.#count > 0;
    if (problem !== undefined) this.#removeProblem(INVALID + id);
    else if (mayBeShared && this.#state.get(entry) !== id) this.#removeProblem(DUPLICATE + key + id);
    else {
      blindDelete(this.#state, entry);
      const heir = mayBeShared ? firstDuplicate(this.#state, this.#problems, key) : undefined;
      if (heir === undefined) return;
      this.#removeProblem(DUPLICATE + key + heir);
      this.#state.put(entry, heir);
    }
  }

  result(): StoredIndex {
    return this.#count === this.#index.problems ? this.#index : { ...this.#index, problems: this.#count };
  }

  #addProblem(key: string, problem: readonly [id: string, detail: string]): void {
    this.#state.put(this.#problems + key, problem);
    this.#count++;
  }

  #removeProblem(key: string): void {
    blindDelete(this.#state, this.#problems + key);
    this.#count--;
  }
}

/**
 * For an index that is being verified, where any record may be stale or missing. It reads each record before it changes
 * it, so it is idempotent, and never removes the record of another object.
 */
export class RepairingWriter implements IndexWriter {
  /** How many records it has written or removed. */
  changes = 0;
  readonly #state: StateWriter;
  readonly #index: StoredIndex;
  readonly #verification: Verification;
  readonly #entries: string;
  readonly #problems: string;
  #count: number;
  #counted: number;

  constructor(state: StateWriter, index: StoredIndex, verification: Verification) {
    this.#state = state;
    this.#index = index;
    this.#verification = verification;
    this.#entries = entryPrefix(index.id);
    this.#problems = problemPrefix(index.id);
    this.#count = index.problems;
    this.#counted = verification.counted;
  }

  add(id: string, placement: Placement): void {
    const { key, isExclusive, problem } = placement;
    const entry = entryOf(placement, id);
    if (problem !== undefined) this.#setProblem(INVALID + id, id, problem);
    else {
      const holder = this.holderOf(entry) ?? this.#putEntry(entry, id);
      if (holder !== id) this.#setProblem(DUPLICATE + key + id, id, key);
      else if (isExclusive) this.removeProblem(DUPLICATE + key + id);
    }
  }

  remove(id: string, placement: Placement): void {
    const { key, isExclusive, problem } = placement;
    const entry = entryOf(placement, id);
    if (problem !== undefined) this.removeProblem(INVALID + id);
    else {
      if (isExclusive) this.removeProblem(DUPLICATE + key + id);
      if (this.holderOf(entry) === id) this.removeEntry(entry);
    }
  }

  holderOf(entry: string): string | undefined {
    return this.#state.get(this.#entries + entry) as string | undefined;
  }

  /** Removes an entry that exists, or passes it on to a duplicate. */
  removeEntry(entry: string): void {
    blindDelete(this.#state, this.#entries + entry);
    this.changes++;
    const heir = this.#index.unique ? firstDuplicate(this.#state, this.#problems, entry) : undefined;
    if (heir !== undefined) this.add(heir, { key: entry, isExclusive: true });
  }

  removeProblem(key: string): void {
    if (!this.#state.delete(this.#problems + key)) return;
    this.changes++;
    this.#addToCounts(key, -1);
  }

  result(): StoredIndex {
    const [index, verification] = [this.#index, this.#verification];
    if (this.#count === index.problems && this.#counted === verification.counted) return index;
    return { ...index, problems: this.#count, verification: { ...verification, counted: this.#counted } };
  }

  #putEntry(entry: string, id: string): string {
    this.#state.put(this.#entries + entry, id);
    this.changes++;
    return id;
  }

  #setProblem(key: string, id: string, detail: string): void {
    const stored = this.#state.get(this.#problems + key) as readonly [string, string] | undefined;
    if (stored?.[1] === detail) return;
    this.#state.put(this.#problems + key, [id, detail]);
    this.changes++;
    if (stored === undefined) this.#addToCounts(key, 1);
  }

  #addToCounts(key: string, more: 1 | -1): void {
    this.#count += more;
    if (this.#verification.pass === "problems" && key <= this.#verification.last) this.#counted += more;
  }
}

/** The id of the object that gets an exclusive key when its holder gives it up. */
function firstDuplicate(state: StateWriter, problems: string, key: string): string | undefined {
  const [first] = state.entries({ prefix: problems + DUPLICATE + key });
  return (first?.[1] as readonly [id: string] | undefined)?.[0];
}
