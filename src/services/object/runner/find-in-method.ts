import { invariant, RaftError } from "../../../base/errors/errors.ts";
import type { Classes } from "../../../encoding/values/classes.ts";
import { defineField } from "../../../encoding/values/decoder.ts";
import { entryOf, type FieldReader, placementsOf, testFilter } from "../classes/index-key.ts";
import type { IndexPage } from "../classes/index-types.ts";
import { MAX_FOUND_LENGTH } from "../common/limits.ts";
import { idIn } from "../common/object-names.ts";
import { fieldsOf, type PagePlan, refusalError, restOf } from "../methods/plan-query.ts";
import { copyExactly } from "../state/exact-copy.ts";
import type { Fields } from "../state/properties.ts";
import type { State } from "../state/state.ts";
import { STEP_ENTRIES, STEP_LENGTH } from "../store/indexes/index-reads.ts";
import type { FindQuery, FoundPage, IndexRefusal, StoredIndex } from "../store/protocol.ts";
import { storedFormOf } from "../store/stored-form.ts";
import type { CachedObject } from "./cached-object.ts";
import { readerOf } from "./instance-reader.ts";

/** How many steps of the store one page may take. */
const MAX_STEPS = 10;

/** How an object differs from the store: it is absent, a transaction has changed it, or one of its methods is running. */
export type Override = "absent" | "changed" | "running";

/** What a query needs of the running call. */
export interface FindContext {
  /** Undefined if the store has no such index. */
  readonly index: StoredIndex | undefined;
  readonly classes: Classes;
  /** The objects of the class that override what the store has. */
  readonly overrides: ReadonlyMap<CachedObject, Override>;
  /** The store's answer in the batch's version. @throws to interrupt the call. */
  readonly ask: (query: FindQuery) => FoundPage | IndexRefusal;
  /** By id, the migrated texts of those of these stored items that are behind. @throws to interrupt or fail the call. */
  readonly migrate: (items: FoundPage["items"]) => ReadonlyMap<string, string | undefined>;
  /** See `OpenBatch.requireFirst`. */
  readonly requireFirst: () => void;
  /** See `Transaction.abort`. */
  readonly abort: (error: Error) => Error;
}

interface Match {
  readonly id: string;
  readonly entry: string;
  /** Its text, if it comes from the store. */
  readonly text?: string;
  /** Called only for the items of the page. @throws if the object is too large for a page. */
  readonly fields: (migrated?: string) => Fields;
}

/** Consecutive matches in the store. See `FoundPage.last`. */
interface Step {
  readonly found: readonly Match[];
  readonly last: string | undefined;
}

/**
 * A full page of an index as the running call sees it: the store's entries, merged with those of the objects that the batch
 * has changed.
 *
 * The merge gives the right items, but cannot tell whether the store would refuse the query once the earlier calls of the
 * batch are committed. So a query that fails, or comes near a limit, must be that of the first call in its batch.
 * @throws RaftError `ERR_LIMIT_EXCEEDED`, and the errors of refusals.
 */
export function findInMethod(plan: PagePlan, context: FindContext): IndexPage<Fields> {
  return new MergedQuery(plan, context).run();
}

class MergedQuery {
  readonly #plan: PagePlan;
  readonly #context: FindContext;
  /** About how many steps the query would take if the batch were committed. */
  #steps = 0;

  constructor(plan: PagePlan, context: FindContext) {
    this.#plan = plan;
    this.#context = context;
  }

  run(): IndexPage<Fields> {
    const { query, cursorOf } = this.#plan;
    const { limit, reverse } = query;
    const { overrides } = this.#context;
    const isBefore = (one: string, other: string) => (reverse ? one > other : one < other);
    const overridden = new Set(Array.from(overrides.keys(), ({ name }) => idIn(name)));
    const all = [...overrides].flatMap(([object, override]) => this.#matchesOf(object, override));
    let rest: FindQuery = { ...query, ask: "search", limit: limit + overridden.size };
    for (let step = 0; step < MAX_STEPS; step++) {
      this.#charge(1);
      const { found, last } = this.#step(rest);
      for (const match of found) if (!overridden.has(match.id)) all.push(match);
      const known = last === undefined ? all : all.filter(({ entry }) => !isBefore(last, entry));
      if (last !== undefined && known.length < limit) {
        rest = restOf(rest, last);
        continue;
      }
      const page = known.sort((one, other) => (isBefore(one.entry, other.entry) ? -1 : 1)).slice(0, limit);
      const hasMore = last !== undefined || known.length > limit;
      const migrated = this.#context.migrate(page.flatMap(({ id, text }) => (text === undefined ? [] : [[id, text]])));
      const items = page.map(({ id, fields }) => ({ id, fields: fields(migrated.get(id)) }));
      return { items, next: hasMore ? cursorOf(page.at(-1)?.entry ?? "") : undefined };
    }
    const problem = `find: the index ${query.index} of ${query.class} gives neither a full page nor its end within ${MAX_STEPS} steps`;
    const advice = "narrow the query with `where`, or add an index that has the fields of the filter";
    throw this.#fail(new RaftError("ERR_LIMIT_EXCEEDED", `${problem} of up to 1,000 entries or 1 MiB: ${advice}`));
  }

  /** A step ends with an object that is too large. That fails the query only if the object turns out to be in the page. */
  #step(query: FindQuery): Step {
    const answer = this.#context.ask(query);
    if (!("refusal" in answer) || answer.refusal !== "too large") return this.#stepOf(answer);
    const ids = this.#stepOf(this.#context.ask({ ...query, select: [] }));
    const at = ids.found.findIndex(({ id }) => id === answer.id);
    invariant(at >= 0, () => `the entry of ${answer.id} is missing in the same version`);
    const { id, entry } = ids.found[at] as Match;
    const before = at === 0 ? [] : this.#stepOf(this.#context.ask({ ...query, limit: at })).found;
    const fields = () => {
      throw this.#fail(refusalError(answer, query));
    };
    const isLast = at === ids.found.length - 1 && ids.last === undefined;
    return { found: [...before, { id, entry, fields }], last: isLast ? undefined : entry };
  }

  #stepOf(answer: FoundPage | IndexRefusal): Step {
    const { query } = this.#plan;
    if ("refusal" in answer) throw this.#fail(refusalError(answer, query));
    const { classes } = this.#context;
    const found = answer.items.map(([id, text, entry = ""]) => {
      return { id, entry, text, fields: (migrated = text) => fieldsOf(migrated, query.select, classes) };
    });
    return { found, last: answer.last };
  }

  #matchesOf(object: CachedObject, override: Override): Match[] {
    const { index, classes } = this.#context;
    if (index === undefined || override === "absent") return [];
    const { from, to, filter, select } = this.#plan.query;
    const [id, state] = [idIn(object.name), object.state as State];
    const stored = override === "changed" ? storedFormOf(state) : undefined;
    const reader: FieldReader = stored ?? readerOf(state.instance, classes);
    const entries = placementsOf(index, reader)
      .filter(({ problem }) => problem === undefined)
      .map((placement) => entryOf(placement, id))
      .filter((entry) => entry >= from && entry < to);
    if (entries.length === 0) return [];
    const isMatch = filter === undefined || testFilter(filter, reader);
    if (typeof isMatch === "object")
      throw this.#fail(refusalError({ refusal: "list", id, path: isMatch.list }, this.#plan.query));
    if (filter !== undefined) this.#charge(entries.length * (1 / STEP_ENTRIES + (stored?.length ?? 0) / STEP_LENGTH));
    const fields = () => {
      // Its rows may be much longer once it is split.
      if (object.isOutgrown) this.#context.requireFirst();
      if (stored === undefined) {
        if (object.isChanged && state.length > STEP_LENGTH) this.#context.requireFirst();
        return copyOf(state.instance as Fields, select, classes);
      }
      const text = stored.textOf(select, MAX_FOUND_LENGTH);
      // The limit protects the replicas, so it does not apply to what the call itself has changed.
      this.#charge(text === undefined ? MAX_STEPS : text.length / STEP_LENGTH);
      return fieldsOf(text ?? (stored.textOf(select, Number.POSITIVE_INFINITY) as string), select, classes);
    };
    return isMatch ? entries.map((entry) => ({ id, entry, fields })) : [];
  }

  #charge(steps: number): void {
    this.#steps += steps;
    if (this.#steps > MAX_STEPS / 2) this.#requireCommitted();
  }

  #fail(error: Error): Error {
    this.#requireCommitted();
    return this.#context.abort(error);
  }

  #requireCommitted(): void {
    if (this.#context.overrides.size > 0) this.#context.requireFirst();
  }
}

function copyOf(instance: Fields, select: readonly string[] | undefined, classes: Classes): Fields {
  const names = Object.keys(instance).filter((name) => select?.includes(name) !== false);
  const fields: Fields = {};
  const values = copyExactly(
    names.map((name) => instance[name]),
    classes,
    instance,
    fields,
  );
  for (const [at, name] of names.entries()) defineField(fields, name, values[at]);
  return fields;
}
