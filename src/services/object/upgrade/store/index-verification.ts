import { beginStep } from "../../../../machine/clock/command-clock.ts";
import type { StateWriter } from "../../../../machine/state-machine.ts";
import { entryOf, type FieldReader, type Placement, placementsOf, valueInKey } from "../../classes/index-key.ts";
import { idIn, nameOf } from "../../common/object-names.ts";
import { RepairingWriter } from "../../store/indexes/index-writer.ts";
import { indexesIn, saveIndexes } from "../../store/indexes/indexes.ts";
import { entryPrefix, INVALID, problemPrefix } from "../../store/keys.ts";
import { listObjects } from "../../store/object-rows.ts";
import { needsVerification, type StoredIndex, type Verification } from "../../store/protocol.ts";
import { StoredObject } from "../../store/stored-object.ts";

/*
 * Commits before format 11 carry an `IndexHint`, and a wrong one has broken the invariant of indexes.ts: an entry or a
 * problem may be stale or missing, and the count of problems may be off. So an index of that time is compared with the
 * rows once, while it keeps serving. There are three passes, each of which relies on those before it:
 *
 * 1. "problems" removes the stale problems, and counts the others.
 * 2. "objects" gives each placement of each object its entry or its problem.
 * 3. "entries" removes the stale entries.
 *
 * A plain index, which is neither unique nor has `each`, has no such dependency. It has "entries" second, and replaces
 * each stale entry in one step, so that no query counts an object twice.
 *
 * From the first step on, commits ignore hints and use a `RepairingWriter`, so what has been passed stays right.
 */

/** A step ends once it has read this many objects, computed this many placements, or read this many characters. */
const STEP_OBJECTS = 512;
const STEP_PLACEMENTS = 2_048;
const STEP_LENGTH = 1 << 20;

const START: Verification = { pass: "problems", last: "", counted: 0, repairs: 0 };
const NEXT_PASS = {
  other: { problems: "objects", objects: "entries", entries: "done", done: "done" },
  plain: { problems: "entries", entries: "objects", objects: "done", done: "done" },
} as const;

/**
 * Takes one bounded step. Unique indexes come first, since they accept duplicates until they are repaired.
 * @param maxObjects at most the default, which is part of the command's meaning.
 * @returns whether it has finished an index that needed repairs.
 */
export function verifyIndexes(state: StateWriter, maxObjects = STEP_OBJECTS): boolean {
  const budget = new Budget(maxObjects);
  let all = indexesIn(state);
  let hasRepaired = false;
  while (!budget.isSpent) {
    const pending = all.filter(needsVerification);
    const index = pending.find(({ unique }) => unique) ?? pending[0];
    if (index === undefined) break;
    const after = new Pass(state, index, budget).run();
    all = all.map((other) => (other === index ? after : other));
    saveIndexes(state, all);
    hasRepaired ||= after.verification.pass === "done" && after.verification.repairs > 0;
  }
  return hasRepaired;
}

function isPlain({ unique, each }: StoredIndex): boolean {
  return !unique && each === undefined;
}

/** The work that one step has done. */
class Budget {
  objects = 0;
  placements = 0;
  length = 0;
  readonly #maxObjects: number;

  constructor(maxObjects: number) {
    this.#maxObjects = maxObjects;
  }

  get isSpent(): boolean {
    return this.objects >= this.#maxObjects || this.placements >= STEP_PLACEMENTS || this.length >= STEP_LENGTH;
  }
}

/** Continues the current pass of an index until it ends or the budget is spent. */
class Pass {
  readonly #state: StateWriter;
  readonly #index: StoredIndex;
  readonly #budget: Budget;
  readonly #before: Verification;
  readonly #writer: RepairingWriter;
  #last: string;
  #counted: number;

  constructor(state: StateWriter, index: StoredIndex, budget: Budget) {
    this.#state = state;
    this.#index = index;
    this.#budget = budget;
    this.#before = index.verification ?? START;
    this.#writer = new RepairingWriter(state, index, this.#before);
    this.#last = this.#before.last;
    this.#counted = this.#before.counted;
  }

  run(): StoredIndex & { readonly verification: Verification } {
    const { pass } = this.#before;
    if (pass === "problems") this.#checkProblems();
    else if (pass === "objects") this.#checkObjects();
    else this.#checkEntries();
    const index = this.#writer.result();
    const repairs = this.#before.repairs + this.#writer.changes;
    if (this.#budget.isSpent)
      return { ...index, verification: { pass, last: this.#last, counted: this.#counted, repairs } };
    const problems = pass === "problems" ? this.#counted : index.problems;
    const next = NEXT_PASS[isPlain(index) ? "plain" : "other"][pass];
    return { ...index, problems, verification: { ...START, pass: next, repairs } };
  }

  #checkProblems(): void {
    for (const [key, value] of this.#remaining(problemPrefix(this.#index.id))) {
      const [id, detail] = value as readonly [string, string];
      const isInvalid = key.startsWith(INVALID);
      const isTrue = this.#placementsOf(id).some(
        (placement) => (isInvalid ? placement.problem : placement.key) === detail,
      );
      if (isTrue) this.#counted++;
      else this.#writer.removeProblem(key);
    }
  }

  #checkObjects(): void {
    const prefix = nameOf(this.#index.class, "");
    for (const object of listObjects(this.#state, prefix, this.#last || undefined, STEP_OBJECTS)) {
      const id = idIn(object);
      for (const placement of this.#placementsOf(id)) {
        // A stale holder would make this object count as a duplicate, and the index refuse queries.
        const holder = placement.isExclusive ? this.#writer.holderOf(placement.key) : undefined;
        if (holder !== undefined && holder !== id && !this.#hasEntry(holder, placement.key))
          this.#writer.removeEntry(placement.key);
        this.#writer.add(id, placement);
      }
      this.#last = object;
      if (this.#budget.isSpent) return;
    }
  }

  #checkEntries(): void {
    const { id: indexId, each } = this.#index;
    for (const [entry, value] of this.#remaining(entryPrefix(indexId))) {
      const id = value as string;
      // One invalid element leaves an object without entries, and `#hasEntry` looks at only one of them.
      const isInvalid = each !== undefined && this.#state.get(problemPrefix(indexId) + INVALID + id) !== undefined;
      if (this.#hasEntry(id, entry) && !isInvalid) continue;
      this.#writer.removeEntry(entry);
      if (isPlain(this.#index)) for (const placement of this.#placementsOf(id)) this.#writer.add(id, placement);
    }
  }

  /** The records that the pass has not reached, without their prefix. */
  *#remaining(prefix: string): Generator<readonly [key: string, value: unknown]> {
    for (const [key, value] of this.#state.entries({ prefix, from: `${prefix}${this.#last}\0` })) {
      this.#last = key.slice(prefix.length);
      yield [this.#last, value];
      if (this.#budget.isSpent) return;
    }
  }

  /** Whether an object's fields yield this entry. It skips the other elements of a list, which may have thousands. */
  #hasEntry(id: string, entry: string): boolean {
    const { fields } = this.#index;
    const narrowed = ({ valueAt, elementsAt }: FieldReader): FieldReader => ({
      valueAt,
      elementsAt(path) {
        const wanted = valueInKey(entry, fields.indexOf(path));
        return elementsAt(path)?.filter((element) =>
          element instanceof Date ? wanted instanceof Date && +element === +wanted : element === wanted,
        );
      },
    });
    return this.#placementsOf(id, narrowed).some((one) => one.problem === undefined && entryOf(one, id) === entry);
  }

  #placementsOf(id: string, readerOf = (object: FieldReader) => object): readonly Placement[] {
    beginStep();
    const object = new StoredObject(this.#state, nameOf(this.#index.class, id));
    const placements = placementsOf(this.#index, readerOf(object));
    this.#budget.objects++;
    this.#budget.placements += placements.length;
    this.#budget.length += object.length;
    return placements;
  }
}
