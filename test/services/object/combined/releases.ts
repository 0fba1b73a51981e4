import type { ScheduleOptions } from "../../../../src/services/object/methods/in-methods.ts";
import type { Edit, Id, Place, Step, Value } from "./history.ts";
import {
  type Any,
  bump,
  CONSTANT,
  childOf,
  isConstant,
  isObject,
  lock,
  MAKERS,
  Money,
  print,
  put,
  reachable,
  remove,
} from "./values.ts";

// The releases of a class whose methods run steps. The executors and the oracle run the same code.

/** What a method imports from flotilla. `self` is the instance whose code is running. */
export interface Runtime {
  now(): number;
  emit(event: string): void;
  call(id: Id, method: "inner" | "show", steps: readonly Step[]): string;
  schedule(self: Cell, id: Id, when: ScheduleOptions, label: string, steps: readonly Step[]): void;
  unschedule(self: Cell, id: Id, key: string): void;
  delete(self: Cell, id: Id): void;
}

const FIRST = ["list", "favourite", "map", "set", "status", "bulk", "spare"];
const ADDED = ["added", "alias", "owners"];

/** The odd releases add fields, and the even ones increase the version. The first migration drops `legacy`. */
export const RELEASES = [
  { version: 0, fields: [...FIRST, "legacy"] },
  { version: 0, fields: [...FIRST, "legacy", ...ADDED] },
  { version: 1, fields: [...FIRST, ...ADDED] },
  { version: 1, fields: [...FIRST, ...ADDED, "latest"] },
  { version: 2, fields: [...FIRST, ...ADDED, "latest"] },
] as const;

/** With this many entries in `bulk`, an object has more than 16,000 characters. */
const BULK_ENTRIES = 240;

/** The error of the step `throw`. */
export class Planned extends Error {
  carried: unknown;
}

export type Cell = InstanceType<ReturnType<typeof cellClass>>;

function initialValues(self: { readonly id: Id }): Record<string, unknown> {
  const card = { count: 100 };
  const owner = self.id === "b" ? self : self.id;
  const sealed = Object.seal({ count: 0 });
  return {
    list: [card],
    favourite: card,
    map: new Map(),
    set: new Set(),
    status: { of: CONSTANT },
    bulk: new Map(),
    spare: null,
    legacy: [{ count: 0 }],
    added: [sealed],
    alias: sealed,
    owners: new Map([[owner, { count: 0 }]]),
    latest: { inner: new Set([1]) },
  };
}

export function cellClass(release: number, runtime: Runtime) {
  const { version, fields }: { version: number; fields: readonly string[] } = RELEASES[release] ?? RELEASES[0];

  /** A release uses only its own fields, since it is not specified when another one's are added. */
  function find(self: Any, place: Place): Any {
    const [field = "", ...indexes] = place.split(".");
    const isMutable = (value: unknown) => isObject(value) && value !== self && !isConstant(value);
    let found = fields.includes(field) ? self[field] : undefined;
    if (!isMutable(found)) return undefined;
    for (const index of indexes) {
      const child = childOf(found, Number(index));
      if (isMutable(child)) found = child;
    }
    return found;
  }

  /** Each edit is counted, so that there is no doubt whether a call has changed its object. */
  function edit(self: Any, step: Edit): void {
    const count = ++self.edits;
    const make = (value: Value) => (typeof value === "string" ? MAKERS[value](count, self) : find(self, value.at));
    const target = "at" in step ? find(self, step.at) : self;
    if (target === undefined || ("field" in step && !fields.includes(step.field))) return;
    switch (step.do) {
      case "assign":
        Reflect.set(self, step.field, make(step.value));
        return;
      case "drop":
        Reflect.deleteProperty(self, step.field);
        return;
      case "put":
        put(target, step.key === "number" ? count % 4 : make(step.key), make(step.value));
        return;
      case "remove":
        remove(target, step.index);
        return;
      case "bump":
        bump(target);
        return;
      case "freeze":
      case "seal":
        lock(target, step.do);
        return;
      case "grow":
        if (!(self.bulk instanceof Map)) self.bulk = new Map();
        for (let at = 0; at < BULK_ENTRIES; at++) self.bulk.set(at, at % 8 < 3 ? { count } : "x".repeat(110));
        return;
      case "shrink":
        if (self.bulk instanceof Map) for (const key of [...self.bulk.keys()].slice(count % 3)) self.bulk.delete(key);
        return;
      case "breakMigration":
        self.canMigrate = false;
    }
  }

  function perform(self: Any, step: Step): unknown {
    switch (step.do) {
      case "look":
        return print(find(self, step.at), self);
      case "throw": {
        const carried = step.at && find(self, step.at);
        throw Object.assign(new Planned("as planned"), { carried: reachable(carried).has(self) ? null : carried });
      }
      case "call":
        try {
          return runtime.call(step.id, "inner", step.steps);
        } catch (error) {
          if (step.catch === undefined || !(error instanceof Planned)) throw error;
          const { carried } = error;
          // After a callback, the same error may fail another method, and what it carries by then is not specified.
          error.carried = undefined;
          if (step.catch === "store") Object.assign(self, { spare: carried, edits: self.edits + 1 });
          return `caught ${print(carried)}`;
        }
      case "show":
        return runtime.call(step.id, "show", []);
      case "delete":
        return runtime.delete(self, step.id);
      case "emit":
        return runtime.emit(`${self.id} has ${self.edits} edits`);
      case "unschedule":
        return runtime.unschedule(self, step.id, step.key);
      case "schedule": {
        const { at } = step.when;
        const when = at === undefined ? step.when : { ...step.when, at: runtime.now() + at };
        return runtime.schedule(self, step.id, when, step.label, step.steps);
      }
      default:
        return edit(self, step);
    }
  }

  return class Cell {
    static readonly version = version;
    static readonly classes = { Money };
    static readonly reads = ["show"] as const;
    readonly id: Id;
    edits = 0;
    canMigrate = true;

    constructor(id: string) {
      this.id = id as Id;
      const initial = initialValues(this);
      for (const field of fields) Reflect.set(this, field, initial[field]);
      if (id === "d") runtime.schedule(this, id, { in: 2_000, key: "k0" }, "constructor", []);
    }

    /** Does everything that a migration can, and only then fails. Its delays are shorter than that of any retry. */
    migrate(from: number, old: { legacy?: unknown }): void {
      runtime.emit(`migrated ${this.id}`);
      Reflect.set(this, "spare", { from, inner: old.legacy });
      for (const at of ["favourite", "added", "bulk.0"]) edit(this, { do: "bump", at });
      runtime.unschedule(this, this.id, "k0");
      if (this.edits % 2 === 0) runtime.schedule(this, this.id, { in: 500, every: 3_000, key: "k1" }, "migrate", []);
      if (!this.canMigrate) throw new Error("this object cannot be migrated");
    }

    /** What the app and timers call. The events show the order in which those calls took effect. */
    run(label: string, steps: readonly Step[]): string {
      runtime.emit(`ran ${label}`);
      return this.inner(steps);
    }

    inner(steps: readonly Step[]): string {
      return `(${steps.map((step) => perform(this, step)).join()})`;
    }

    show(): string {
      const present = ["edits", "canMigrate", ...fields].filter((field) => Object.hasOwn(this, field));
      return print(Object.fromEntries(present.map((field) => [field, Reflect.get(this, field)])), this);
    }
  };
}
