import type { ScheduleOptions } from "../../../../src/services/object/methods/in-methods.ts";
import type { Call, Id, Step } from "./history.ts";
import { type Cell, cellClass, Planned, RELEASES, type Runtime } from "./releases.ts";
import { canChange, copy, print } from "./values.ts";

// What the manual promises, on plain instances and one sorted list of timers. A call works on copies, so to undo it is
// to forget them.

/** The outcome of a call to an object that has a higher version, or whose `migrate` throws. */
export const CANNOT_LOAD = "ERR_MACHINE_MODULE";

interface Stored {
  readonly instance: Cell;
  readonly version: number;
  /** The fields that a constructor has defined. They are not added again after a method has deleted them. */
  readonly declared: readonly string[];
}

interface Timer {
  readonly id: Id;
  readonly when: ScheduleOptions;
  readonly label: string;
  readonly steps: readonly Step[];
  /** The time of this occurrence, and of its next attempt. The latter is infinite once all attempts have failed. */
  readonly at: number;
  readonly due: number;
  readonly failures: number;
  /** Whether this occurrence has thrown. */
  readonly isAttempted?: boolean;
}

/** What a call does when it commits, apart from storing objects. */
interface Effect {
  /** The object that this creates, if a method of it is running. */
  readonly creates?: Id;
  readonly apply: () => void;
}

/** The outermost running method of an object. */
interface Frame {
  readonly instance: Cell;
  /** The error that has undone a callback which had changed the object. */
  failure?: unknown;
}

/** What the running call has done so far. Immutable, so that a savepoint is a reference. */
interface Draft {
  /** Undefined for a deleted object. */
  readonly objects: ReadonlyMap<Id, Stored | undefined>;
  readonly effects: readonly Effect[];
  /** The methods whose object is deleted when they return. */
  readonly deleting: readonly Frame[];
  /** The methods whose object a callback has changed. */
  readonly calledBack: readonly Frame[];
}

const NOTHING: Draft = { objects: new Map(), effects: [], deleting: [], calledBack: [] };

export class Oracle {
  readonly objects = new Map<Id, Stored>();
  /** Sorted by due time, and then by the order of scheduling. */
  timers: Timer[] = [];
  readonly events: string[] = [];
  readonly #now: () => number;
  readonly #actualEvent: (index: number) => unknown;
  readonly #frames = new Map<Id, Frame>();
  #draft = NOTHING;
  #running: Id | undefined;
  #runningTimer: Timer | undefined;
  #release = 0;

  /** @param actualEvent the event with this index that the executors have committed; see `followMigrations`. */
  constructor(now: () => number, actualEvent: (index: number) => unknown) {
    this.#now = now;
    this.#actualEvent = actualEvent;
  }

  /** @returns the outcome, as text. */
  call(release: number, call: Call): string {
    this.followMigrations(release);
    const { id } = call;
    const exists = String(this.objects.has(id));
    try {
      if (call.do === "run") return this.#commit(() => this.#call(id, (cell) => cell.run(call.label, call.steps)));
      if (call.do === "show") return this.#commit(() => this.#call(id, (cell) => cell.show()));
      if (call.do === "delete") this.#commit(() => this.#delete(id));
      return exists;
    } catch (error) {
      if (error instanceof Planned) return `threw ${print(error.carried)}`;
      if (error === CANNOT_LOAD) return CANNOT_LOAD;
      throw error;
    }
  }

  runTimers(release: number): void {
    for (;;) {
      this.followMigrations(release);
      const [timer] = this.timers;
      if (timer === undefined || timer.due > this.#now()) return;
      this.#runningTimer = timer;
      try {
        // A migration precedes the timer that has caused it, and may cancel it.
        this.#migrate(timer.id);
        if (this.timers[0] === timer) this.#runTimer(timer);
      } catch (error) {
        if (error !== CANNOT_LOAD && !(error instanceof Planned)) throw error;
        this.#retry(timer, error !== CANNOT_LOAD);
      }
      this.#runningTimer = undefined;
    }
  }

  /**
   * An executor may migrate an object before the call that needs it has its turn, in a run that is then discarded. This
   * is the one choice that the oracle takes over from the executors.
   */
  followMigrations(release: number): void {
    this.#release = release;
    for (;;) {
      const { length } = this.events;
      const id = /^migrated (.)$/.exec(String(this.#actualEvent(length)))?.[1];
      try {
        if (id !== undefined) this.#migrate(id as Id);
      } catch (error) {
        if (error !== CANNOT_LOAD) throw error;
      }
      if (this.events.length === length) return;
    }
  }

  #runTimer(timer: Timer): void {
    const { every, skipMissed } = timer.when;
    this.#commit(() => {
      this.#add(() => {
        this.#cancel((other) => other === timer);
        if (every === undefined) return;
        const at = firstAfter(skipMissed ? this.#now() : timer.at, timer.at, every);
        this.#insert({ ...timer, at, due: at, failures: 0, isAttempted: false });
      });
      this.#call(timer.id, (cell) => cell.run(timer.label, timer.steps));
    });
  }

  /** @param isAttempt false if the timer waits for code that can run it. */
  #retry(timer: Timer, isAttempt: boolean): void {
    const now = this.#now();
    const failures = timer.failures + Number(isAttempt);
    const backoff = failures < 10 ? 1_000 * 2 ** timer.failures : Number.POSITIVE_INFINITY;
    const delay = isAttempt ? backoff : Math.ceil(Math.min(60_000, Math.max(1_000, (now - timer.at) / 4)));
    this.#cancel((other) => other === timer);
    this.#insert({ ...timer, failures, due: now + delay, isAttempted: true });
  }

  /** An equal interval may keep the next time of the one that it replaces, and then retries it if it has failed. */
  #set(timer: Timer): void {
    const { id, when, label, steps } = timer;
    const before = this.timers.find(
      (other) => when.key !== undefined && other.id === id && other.when.key === when.key,
    );
    const renewed =
      before !== undefined && keepsNext(before, timer, this.#now()) ? { ...before, when, label, steps } : undefined;
    if (renewed !== undefined && Number.isFinite(renewed.due)) {
      this.timers = this.timers.map((other) => (other === before ? renewed : other));
      return;
    }
    this.#cancel((other) => other === before);
    this.#insert(renewed === undefined ? timer : { ...renewed, due: this.#now(), failures: 0 });
  }

  #insert(timer: Timer): void {
    this.timers.splice(this.timers.findLastIndex(({ due }) => due <= timer.due) + 1, 0, timer);
  }

  #cancel(matches: (timer: Timer) => boolean): void {
    this.timers = this.timers.filter((timer) => !matches(timer));
  }

  /** Runs a transaction. One that begins within another is independent of it. */
  #commit<Result>(work: () => Result): Result {
    const outer = this.#draft;
    this.#draft = NOTHING;
    try {
      const result = work();
      for (const [id, stored] of this.#draft.objects) {
        if (stored === undefined) this.objects.delete(id);
        else this.objects.set(id, stored);
      }
      for (const { apply } of this.#draft.effects) apply();
      return result;
    } finally {
      this.#draft = outer;
    }
  }

  #call(id: Id, method: (cell: Cell) => string): string {
    const [savepoint, caller] = [this.#draft, this.#running];
    const outer = this.#frames.get(id);
    this.#running = id;
    try {
      return outer === undefined ? this.#enter(id, method) : this.#callBack(outer, method);
    } catch (error) {
      if (error instanceof Planned) error.carried = copy(error.carried);
      for (const frame of this.#draft.calledBack.slice(savepoint.calledBack.length)) frame.failure ??= error;
      this.#draft = savepoint;
      throw error;
    } finally {
      this.#running = caller;
      if (outer === undefined) this.#frames.delete(id);
    }
  }

  #enter(id: Id, method: (cell: Cell) => string): string {
    if (!this.#draft.objects.has(id)) this.#migrate(id);
    const before = this.#draft.objects.has(id) ? this.#draft.objects.get(id) : this.objects.get(id);
    const { length: earlier } = this.#draft.effects;
    const stored = this.#load(id, before);
    const { length: constructed } = this.#draft.effects;
    const frame: Frame = { instance: stored.instance };
    this.#frames.set(id, frame);
    const result = method(frame.instance);
    if (frame.failure !== undefined) throw frame.failure;
    const { effects, deleting } = this.#draft;
    const isWritten = frame.instance.edits > 0 || effects.slice(constructed).some(({ creates }) => creates === id);
    if (before !== undefined || isWritten) this.#store(id, stored);
    else this.#change({ effects: effects.toSpliced(earlier, constructed - earlier) });
    if (deleting.includes(frame)) this.#delete(id);
    return result;
  }

  #callBack(outer: Frame, method: (cell: Cell) => string): string {
    const { edits } = outer.instance;
    try {
      return method(outer.instance);
    } finally {
      if (outer.instance.edits !== edits) this.#change({ calledBack: [...this.#draft.calledBack, outer] });
    }
  }

  /** A new instance of the present release, with a copy of the stored fields. */
  #load(id: Id, stored: Stored | undefined): Stored {
    const draft = this.#draft;
    const Class = this.#classes[this.#release] as ReturnType<typeof cellClass>;
    const instance = new Class(id);
    const declared = [...new Set([...(stored?.declared ?? []), ...Object.keys(instance)])];
    if (stored !== undefined) {
      this.#draft = draft;
      for (const field of stored.declared) Reflect.deleteProperty(instance, field);
      Object.assign(instance, copy({ ...stored.instance }, new Map([[stored.instance, instance]])));
    }
    return { instance, version: Class.version, declared };
  }

  /** A migration stands even if the call that needed it fails. @throws CANNOT_LOAD */
  #migrate(id: Id): void {
    const before = this.objects.get(id);
    const { version } = RELEASES[this.#release] ?? RELEASES[0];
    if (before === undefined || before.version === version) return;
    if (before.version > version) throw CANNOT_LOAD;
    this.#commit(() => {
      const stored = this.#load(id, before);
      const old = { legacy: Reflect.get(stored.instance, "legacy") };
      // `migrate` obtains these fields from `this`, so none of them may be the mutable object that it reads from `old`.
      const obtained = ["favourite", "added", "bulk"].map((field) => Reflect.get(stored.instance, field));
      if (obtained.includes(old.legacy) && canChange(old.legacy)) throw CANNOT_LOAD;
      Reflect.deleteProperty(stored.instance, "legacy");
      try {
        stored.instance.migrate(before.version, old);
      } catch {
        throw CANNOT_LOAD;
      }
      this.#store(id, stored);
    });
  }

  #delete(id: Id): void {
    this.#store(id, undefined);
    this.#add(() => this.#cancel((timer) => timer.id === id));
  }

  #store(id: Id, stored: Stored | undefined): void {
    this.#change({ objects: new Map(this.#draft.objects).set(id, stored) });
  }

  #add(apply: () => void, creates?: Id): void {
    this.#change({ effects: [...this.#draft.effects, creates === undefined ? { apply } : { apply, creates }] });
  }

  #change(part: Partial<Draft>): void {
    this.#draft = { ...this.#draft, ...part };
  }

  readonly #runtime: Runtime = {
    now: () => this.#now(),
    emit: (event) => this.#add(() => this.events.push(event), this.#running),
    call: (id, method, steps) => this.#call(id, (cell) => cell[method](steps)),
    schedule: (_, id, when, label, steps) => {
      const now = this.#now();
      const start = Number(when.at ?? now + (when.in ?? when.every ?? 0));
      // A time that has passed means now, unless it is still ahead of the timer that is catching up.
      const due = start > (this.#runningTimer?.at ?? now) ? start : now;
      const at = when.every === undefined ? due : firstAfter(due, start, when.every) - when.every;
      this.#add(() => this.#set({ id, when, label, steps, at, due, failures: 0 }), id);
    },
    unschedule: (_, id, key) => this.#add(() => this.#cancel((timer) => timer.id === id && timer.when.key === key)),
    delete: (_, id) => {
      const frame = this.#frames.get(id);
      if (frame === undefined) this.#delete(id);
      else this.#change({ deleting: [...this.#draft.deleting, frame] });
    },
  };

  readonly #classes = RELEASES.map((_, release) => cellClass(release, this.#runtime));
}

function keepsNext(before: Timer, { when, at }: Timer, now: number): boolean {
  const { every } = when;
  if (every === undefined || every !== before.when.every) return false;
  if (when.in !== undefined) return before.isAttempted === true || before.due > before.at;
  const next = (start: number) => (start > now ? start : firstAfter(now, start, every));
  return when.at === undefined || next(before.at) === next(at);
}

/** The first of `start`, `start + every` and so on that is later than `time`, which is not before `start`. */
function firstAfter(time: number, start: number, every: number): number {
  return start + (Math.floor((time - start) / every) + 1) * every;
}
