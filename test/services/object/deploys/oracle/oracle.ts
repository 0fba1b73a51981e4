import { isDeepStrictEqual as same } from "node:util";
import type { Operation, Outcome, Query } from "../fixtures/app.ts";
import { type Chain, type Fields, failure, type Index, type Release, type Runtime } from "../fixtures/thing.ts";
import { calling, isBehind, loaded, newFields, REFUSED, run, type Stored, type Warn } from "./fields.ts";
import { answer, compareKeys, keysOf, rowsOf } from "./queries.ts";

export interface Caller {
  readonly release: Release;
  readonly readOnly: boolean;
  readonly warn?: Warn;
}

interface Entry {
  readonly method: string;
  /** The version before the call. */
  readonly version?: number | undefined;
  readonly before?: Fields | undefined;
  readonly after?: Fields | undefined;
}

/** What `migrateAll` or `health` has reported. */
type Report = { isSkipped?: boolean; isUnmigrated?: boolean; unavailable?: string[] };

type Timer = { method: "step"; argument: Chain; due: number } | { method: "finish"; argument: unknown; due?: number };

/**
 * What the manual promises for the objects of one class. Values in the maps are never changed in place. An object
 * has at most one timer or task, since `combined` tests their order.
 */
export class Oracle {
  objects = new Map<string, Stored>();
  entries = new Map<string, readonly Entry[]>();
  indexes = new Map<string, Index>();
  /** The indexes that nobody has waited for yet. */
  building = new Set<string>();
  timers = new Map<string, Timer>();
  /** By input, the object of the callback, unless that was deleted. */
  tasks = new Map<string, string | undefined>();
  /** The objects that have enqueued those tasks, even if they were deleted. */
  origins = new Set<string>();
  isRecorded = false;
  /** The releases whose objects may be stored. Only a `migrateAll` without failures removes any. */
  writers: readonly Release[] = [];

  /** The copy has its own objects and history, and shares the rest. */
  copy(): Oracle {
    return Object.assign(new Oracle(), this, { objects: new Map(this.objects), entries: new Map(this.entries) });
  }

  /** Whether the release declares another index than the one that is stored under this name. */
  conflicts(release: Release, name: string): boolean {
    return name in release.indexes && this.indexes.has(name) && !same(release.indexes[name], this.indexes.get(name));
  }

  open({ history, indexes }: Release): void {
    this.isRecorded ||= history;
    for (const [name, index] of Object.entries(indexes)) {
      if (!this.indexes.has(name) && this.objects.size > 100 && !index.unique) this.building.add(name);
      this.indexes.set(name, index);
    }
  }

  /** The one object of `replicate` has an empty id, and is stored at the start. */
  replicate(release: Release): void {
    this.objects.set("", loaded(release, this.objects.get("")));
  }

  #hasUnmigrated(release: Release): boolean {
    return [...this.objects.values()].some((stored) => stored.version <= release.version && isBehind(release, stored));
  }

  /** @param actual is followed only where the manual leaves a choice. */
  outcome(caller: Caller, [name, ...args]: Operation, actual: Outcome = {}): Outcome {
    return outcomeOf(() => Reflect.get(this.#operations(caller, actual), name)(...args));
  }

  #operations(caller: Caller, actual: Outcome) {
    const { release } = caller;
    return {
      call: (id: string, method: string, ...args: unknown[]) =>
        this.#transact(caller, id, method, calling(method, args), actual),
      load: (id: string) => void this.#load(caller, id),
      fields: (id: string) => this.objects.get(id)?.fields,
      pendingMigration: (id: string) => {
        const stored = this.objects.get(id);
        if (stored === undefined) return undefined;
        const next = loaded(release, stored);
        if (next.version === stored.version && same(next.fields, stored.fields)) return undefined;
        return { from: stored.version, to: release.version, stored: stored.fields, migrated: next.fields };
      },
      patch: (id: string, field: string, before: unknown, after: unknown) => {
        if (!this.objects.has(id)) throw failure("ERR_NO_OBJECT");
        const change = (thing: Fields) => {
          if (thing[field] !== before) throw failure("ERR_PATCH_CONFLICT");
          thing[field] = after;
        };
        this.#transact(caller, id, "patch", change, actual);
      },
      takeBack: (id: string) => {
        const { version, before = {}, after = {} } = this.entries.get(id)?.at(-1) ?? {};
        const fields = Object.keys({ ...before, ...after }).filter(
          (field) => field in before !== field in after || !same(before[field], after[field]),
        );
        // A deletion or a change of a collection may be refused: its inverse cannot always restore order and sharing.
        const isRefusal = actual.error === "ERR_PATCH_CONFLICT" || actual.error === "ERR_INVALID_OPTION";
        if (isRefusal && fields.some((field) => !(field in after) || /^(tags|book|bulk)/.test(field)))
          throw failure(actual.error);
        if (version !== this.objects.get(id)?.version) throw failure("ERR_PATCH_CONFLICT");
        const restore = (thing: Fields) => {
          for (const field of fields) {
            if (field in before) thing[field] = before[field];
            else delete thing[field];
          }
        };
        this.#transact(caller, id, "patch", restore, actual);
      },
      delete: (id: string) => this.#delete(id),
      erase: (id: string) => {
        if (this.origins.has(id)) throw failure("ERR_HAS_TASKS");
        const existed = this.#delete(id);
        this.entries.set(id, [{ method: "erase" }]);
        return existed;
      },
      history: (id: string) => (this.entries.get(id) ?? []).map(({ method, after }) => [method, after]),
      migrateAll: () => {
        const { isSkipped, unavailable } = (actual.value ?? {}) as Report;
        const skips = isSkipped === true && !this.#hasUnmigrated(release);
        const fails = (id: string) => outcomeOf(() => this.#load(caller, id)).error !== undefined;
        const failed = skips ? [] : [...this.objects.keys()].sort().filter(fails).slice(0, 1_000);
        if (!skips && failed.length === 0)
          this.writers = [release, ...this.writers.filter(({ version }) => version > release.version)];
        return { isSkipped: skips, failed, unavailable: this.#unavailable(release, unavailable) };
      },
      health: () => {
        const { isUnmigrated, unavailable } = (actual.value ?? {}) as Report;
        // The warning may outlast the last unmigrated object.
        return {
          isUnmigrated: isUnmigrated || this.#hasUnmigrated(release),
          unavailable: this.#unavailable(release, unavailable),
        };
      },
      dropIndex: (name: string) => {
        this.building.delete(name);
        return this.indexes.delete(name);
      },
      waitForIndex: (name: string) => void this.#rows(release, name),
      query: (name: string, query: Query) => {
        const { items, ...totals } = answer(this.#query(release, name, [query.by, query.sum], actual), query);
        const migrated = items.map(({ id }, at) => {
          // A page loads all its items, even if one of them fails.
          const page = at % query.limit === 0 ? items.slice(at, at + query.limit) : [];
          for (const item of page) outcomeOf(() => this.#itemOf(caller, item.id));
          return { id, fields: this.#itemOf(caller, id) };
        });
        return { ...totals, items: migrated };
      },
      runTasks: () => {
        const inputs = [...this.tasks.keys()].sort();
        for (const [input, id] of this.tasks) {
          const argument = input.startsWith("bad") ? { message: input } : input;
          if (id !== undefined) this.timers.set(id, { method: "finish", argument });
        }
        this.tasks.clear();
        this.origins.clear();
        return inputs;
      },
      retryTimers: () => undefined,
      runTimers: () => {
        const states = [...this.timers.keys()].map((id) => [id, this.#runTimersOf(caller, id)]);
        return Object.fromEntries(states.filter(([, state]) => state !== undefined));
      },
    };
  }

  /** @returns the state of the timer that remains. A release that cannot run it uses up no attempt. */
  #runTimersOf(caller: Caller, id: string): "waiting" | "failed" | undefined {
    if (!caller.release.hasCallbacks) return "waiting";
    for (let timer = this.timers.get(id); timer !== undefined; timer = this.timers.get(id)) {
      const { method, argument } = timer;
      const { error } = this.outcome(caller, ["call", id, method, argument]);
      if (error === REFUSED) return "waiting";
      if (error !== undefined) return method === "step" && argument.attempts === 1 ? "failed" : "waiting";
      if (this.timers.get(id) === timer) this.timers.delete(id);
    }
    return undefined;
  }

  /** The indexes that cannot be queried. One that may still be being built can be reported or not. */
  #unavailable(release: Release, reported: readonly string[] = []): string[] {
    const names = new Set([...this.indexes.keys(), ...Object.keys(release.indexes)]);
    const fails = (name: string) => outcomeOf(() => this.#rows(release, name)).error !== undefined;
    return [...names].filter((name) => (this.building.has(name) ? reported.includes(name) : fails(name))).sort();
  }

  #rows(release: Release, name: string) {
    const index = this.indexes.get(name);
    if (index === undefined) throw failure("ERR_INVALID_OPTION");
    if (this.conflicts(release, name)) throw failure("ERR_INDEX_UNAVAILABLE");
    this.building.delete(name);
    return rowsOf(index, this.objects);
  }

  #query(release: Release, name: string, others: readonly string[], actual: Outcome) {
    const rows = this.#rows(release, name);
    const excludes = ({ since }: Stored | Release) => since > release.version;
    if ([...this.objects.values()].some(excludes) && this.writers.some(excludes))
      throw failure("ERR_INDEX_UNAVAILABLE");
    const fields = [...fieldsOf(this.indexes.get(name) as Index), ...others];
    this.#checkMigrated(release, fields, fields, actual);
    return rows;
  }

  /**
   * Refuses what depends on objects that are not migrated. The refusal may outlast the last of them.
   * @param decisive those of the fields whose initial value would change the outcome.
   */
  #checkMigrated(release: Release, fields: readonly string[], decisive: readonly string[], actual: Outcome): void {
    const awaits = (stored: Stored) =>
      stored.version < release.since || newFields(release, stored).some((field) => decisive.includes(field));
    const differs = (writer: Release) =>
      writer.version !== release.version ||
      fields.some((field) => release.fields.includes(field) && !writer.fields.includes(field));
    const isRefused = actual.message?.includes("migrateAll()") && this.writers.some(differs);
    if (isRefused || [...this.objects.values()].some(awaits)) throw failure("ERR_INDEX_UNAVAILABLE");
  }

  /** A page migrates its items, and stores that unless it drops a field. */
  #itemOf({ release, readOnly }: Caller, id: string): Fields {
    const before = this.objects.get(id) as Stored;
    if (!isBehind(release, before)) return before.fields;
    const after = loaded(release, before);
    const drops = Object.keys(before.fields).some((field) => !(field in after.fields));
    if (!readOnly && !drops) this.#store(release, id, after, "migrate");
    return after.fields;
  }

  /** A migration stands even if the call that needed it fails. */
  #load({ release, readOnly, warn }: Caller, id: string): Stored {
    const stored = loaded(release, this.objects.get(id), warn);
    if (this.objects.has(id) && !readOnly) this.#store(release, id, stored, "migrate");
    return stored;
  }

  #transact(caller: Caller, id: string, method: string, code: (thing: Fields) => unknown, actual: Outcome): unknown {
    const changed = new Map<string, Stored>();
    const enter = (id: string, code: (thing: Fields) => unknown) => {
      const before = this.#load(caller, id);
      const { result, after } = run(caller.release, before, code, runtime);
      if (after !== before) changed.set(id, after);
      return result;
    };
    const effects: (() => void)[] = [];
    // Due times count from the first step of their chain.
    const runtime: Runtime = {
      edit: ([other, edits]) => enter(other, calling("edit", [edits])),
      find: (name) =>
        this.#query(caller.release, name, [], actual)
          .slice(0, 3)
          .map((row) => row.id),
      schedule: (_, argument, due = 0) => effects.push(() => this.timers.set(id, { method: "step", argument, due })),
      dueTime: () => this.timers.get(id)?.due as number,
      enqueue: (_, input) =>
        effects.push(
          () => this.tasks.set(input, id),
          () => this.origins.add(id),
        ),
    };
    const result = enter(id, code);
    if (caller.readOnly && changed.size > 0) throw failure("ERR_READ_ONLY");
    const unique = [...this.indexes.values()].filter((index) => index.unique);
    for (const fields of unique.filter((index) => this.#newKeys(index, changed).length > 0).map(fieldsOf)) {
      // The other kinds of fields begin without a key.
      const decisive = fields.filter((field) => /^(num|place)/.test(field));
      this.#checkMigrated(caller.release, fields, decisive, actual);
    }
    for (const index of unique) this.#checkUnique(index, changed);
    for (const [id, stored] of changed) this.#store(caller.release, id, stored, method);
    for (const effect of effects) effect();
    return result;
  }

  /** The keys without null that a call has given its objects. */
  #newKeys(index: Index, changed: ReadonlyMap<string, Stored>) {
    return [...changed]
      .flatMap(([id, { fields }]) => keysOf(index, fields).map((key) => ({ id, key })))
      .filter(({ id, key }) => !key.includes(null) && !holds(index, this.objects.get(id), key));
  }

  #checkUnique(index: Index, changed: ReadonlyMap<string, Stored>): void {
    for (const { id, key } of this.#newKeys(index, changed)) {
      const objects = [...new Map([...this.objects, ...changed])];
      if (objects.some(([other, stored]) => other !== id && holds(index, stored, key)))
        throw failure("ERR_DUPLICATE_KEY");
    }
  }

  #delete(id: string): boolean {
    this.#record(id, undefined, "delete");
    this.timers.delete(id);
    for (const [input, owner] of this.tasks) if (owner === id) this.tasks.set(input, undefined);
    return this.objects.delete(id);
  }

  #store(writer: Release, id: string, stored: Stored, method: string): void {
    if (!this.writers.includes(writer)) this.writers = [...this.writers, writer];
    this.#record(id, stored.fields, method);
    this.objects.set(id, stored);
  }

  #record(id: string, after: Fields | undefined, method: string): void {
    const { version, fields: before } = this.objects.get(id) ?? {};
    if (!this.isRecorded || same(before, after)) return;
    this.entries.set(id, [...(this.entries.get(id) ?? []), { method, version, before, after }]);
  }
}

function fieldsOf({ fields }: Index): string[] {
  return fields.map((path) => path.split(".")[0] as string);
}

function holds(index: Index, stored: Stored | undefined, key: readonly unknown[]): boolean {
  return stored !== undefined && keysOf(index, stored.fields).some((own) => compareKeys(own, key) === 0);
}

function outcomeOf(operation: () => unknown): Outcome {
  try {
    return { value: operation() };
  } catch (error) {
    const { code } = error as { code?: unknown };
    if (typeof code !== "string") throw error;
    return { error: code };
  }
}
