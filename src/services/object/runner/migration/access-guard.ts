import { unlessThrown } from "../../../../base/errors/thrown.ts";
import { isObject } from "../../../../base/is-object.ts";
import type { Classes } from "../../../../encoding/values/classes.ts";
import type { Json } from "../../../../encoding/values/format.ts";
import { objectsOf } from "../../state/detach.ts";
import { isConstant, LinkingEncoder } from "../../state/exact-copy.ts";
import { FieldWatch } from "../../state/field-watch.ts";
import type { Fields } from "../../state/properties.ts";
import { earlyReadsOf } from "./early-reads.ts";
import { observeOld } from "./old.ts";
import { readsOfOld } from "./reads-of-old.ts";

/*
 * `old` has the stored values themselves, so a change through one of `old` and `this` shows in the other. An author may
 * expect either that or a copy, so a migration is refused where the two would differ:
 *
 * 1. It obtains the object of a stored field from both sides. This throws at the second access, since a loop over one
 *    side that appends to the other would never end. An object that is frozen at every depth at the first access is
 *    exempt: nothing can change it any more, and whether two fields share it may depend on when the instance was last loaded.
 * 2. It changes an object of `old` that `this` holds too: in its unassigned field, or in an assigned one when `old` is
 *    read again.
 * 3. The object skips a version, and `old.x` is read after `this.x` has changed. An object that had stopped at the
 *    version in between would have the changed value in `old`. A destructured `x` is read where it is used.
 *
 * Only the objects of the fields are compared by identity, and not their parts: `this.items.indexOf(old.selected)` is legal.
 */

const LOCKED = "it stores `old` after freezing or sealing it: store a copy, as in `Object.freeze({ ...old })`";
const OWN_CLASSES = "Copy instances of your own classes yourself, since structuredClone makes them plain objects";

/** What `migrate` starts from. */
interface Start {
  /** It has lost the dropped fields, and has got the new ones. */
  readonly instance: object;
  /** The fields from before that. */
  readonly stored: Fields;
  /** The fields that it loses if `migrate` reads them from `old`, and does not assign them. */
  readonly movable: readonly string[];
  readonly classes: Classes;
  readonly skipsVersion: boolean;
}

/** Enforces the rule for `old` during one run of `migrate`. */
export class AccessGuard {
  /** The names that were read from `old`, including those that it lacks. */
  readonly reads = new Set<string>();
  readonly #start: Start;
  /** The fields of `this` when `migrate` begins. */
  readonly #initial: ReadonlyMap<string, unknown>;
  readonly #kept: ReadonlySet<string>;
  readonly #watch: FieldWatch;
  /** By stored object, the first field through which each side has obtained it. */
  readonly #obtained = { old: new Map<object, string>(), this: new Map<object, string>() };
  /** Whether an object was a constant when it was first obtained. `migrate` may change it and then freeze it. */
  readonly #wasConstant = new Map<object, boolean>();
  /** The texts of the objects that must be compared, from before `migrate` could change them. */
  readonly #texts = new Map<object, string | undefined>();
  /** By field of `old`, the assigned field of `this` that held its object when it was read again. */
  readonly #holders = new Map<string, string>();
  /** The first one. It fails the migration even if that catches it. */
  #refusal: Error | undefined;

  constructor(start: Start) {
    const { instance, stored, skipsVersion } = start;
    this.#start = start;
    this.#initial = new Map(Object.entries(instance));
    this.#kept = new Set(Object.keys(instance).filter((field) => Object.hasOwn(stored, field)));
    this.#watch = new FieldWatch(instance, [...this.#kept], (field, value) => this.#obtain("this", field, value));
    if (!skipsVersion) return;
    for (const [field, value] of this.#initial) if (isObject(value) && !this.#kept.has(field)) this.#remember(value);
  }

  /**
   * Within a transaction: calls `migrate` with `old`, and drops the fields that it has moved.
   * @throws Error if it breaks the rule; otherwise what it throws.
   */
  run(migrate: (old: object) => unknown): unknown {
    const { old, close } = observeOld(this.#start.stored, (field) => this.#readOld(field));
    let result: unknown;
    try {
      result = this.#watch.during(() => migrate(old));
    } catch (thrown) {
      throw this.#refusal ?? thrown;
    } finally {
      close();
    }
    if (this.#refusal !== undefined) throw this.#refusal;
    const { instance, movable, skipsVersion } = this.#start;
    for (const field of skipsVersion ? earlyReadsOf(Object.getPrototypeOf(instance)) : [])
      if (this.#hasChanged(field)) this.#refuse(staleVariable(field));
    for (const field of movable)
      if (this.reads.has(field) && this.#isUnassigned(field)) Reflect.deleteProperty(instance, field);
    this.#checkStoredOld(old);
    for (const field of this.reads) this.#checkUnchanged(field);
    return result;
  }

  #readOld(field: string): void {
    const { stored, skipsVersion } = this.#start;
    const value = stored[field];
    if (skipsVersion && this.#hasChanged(field)) this.#refuse(staleRead(field));
    if (isObject(value)) {
      this.#obtain("old", field, value);
      this.#remember(value);
      if (this.reads.has(field) && !this.#holders.has(field)) this.#findHolder(field, value);
    }
    this.reads.add(field);
  }

  #obtain(side: "old" | "this", field: string, value: object): void {
    const other = this.#obtained[side === "old" ? "this" : "old"].get(value);
    const isExempt = this.#wasConstant.getOrInsertComputed(value, () => isConstant(value, this.#start.classes));
    if (other !== undefined && !isExempt) {
      this.#refuse(side === "old" ? bothSides(field, other) : bothSides(other, field));
    }
    if (!this.#obtained[side].has(value)) this.#obtained[side].set(value, field);
  }

  /** Whether a field of `this` has changed. To change a kept one in place, `migrate` must obtain it, which is case 1. */
  #hasChanged(field: string): boolean {
    const initial = this.#initial.get(field);
    if (!Object.is(this.#watch.peek(field), initial)) return true;
    return isObject(initial) && !this.#kept.has(field) && this.#isEdited(initial);
  }

  #findHolder(field: string, value: object): void {
    const holds = (other: string) => !this.#isUnassigned(other) && this.#watch.peek(other) === value;
    const holder = Object.keys(this.#start.instance).find(holds);
    if (holder !== undefined) this.#holders.set(field, holder);
  }

  #isUnassigned(field: string): boolean {
    return this.#kept.has(field) && Object.hasOwn(this.#start.instance, field) && !this.#watch.assigned.has(field);
  }

  /** Storing `old` itself, as a backup, obtains all of its objects without a read. A locked one keeps its accessors. */
  #checkStoredOld(old: object): void {
    const { instance } = this.#start;
    const isLocked = !Object.isExtensible(old);
    if (this.#obtained.this.size === 0 && !isLocked) return;
    // The search visits the whole state, so it runs only if the source lets `old` escape.
    if (readsOfOld(Object.getPrototypeOf(instance)).isComplete) return;
    if (!objectsOf(Object.values(instance), instance).has(old)) return;
    if (isLocked) this.#refuse(LOCKED);
    for (const [field, value] of Object.entries(old)) if (isObject(value)) this.#obtain("old", field, value);
  }

  #checkUnchanged(field: string): void {
    const value = this.#start.stored[field];
    const holder = this.#isUnassigned(field) ? field : this.#holders.get(field);
    if (holder === undefined || !isObject(value) || !this.#isEdited(value)) return;
    this.#refuse(this.#isUnassigned(field) ? changedKept(field) : changedAssigned(field, holder));
  }

  #remember(value: object): void {
    if (!this.#texts.has(value)) this.#texts.set(value, textOf(value, this.#start));
  }

  #isEdited(value: object): boolean {
    return this.#texts.get(value) !== textOf(value, this.#start);
  }

  #refuse(problem: string): never {
    this.#refusal ??= new Error(problem);
    throw this.#refusal;
  }
}

/** A text that changes with any part of a value. A part may refer to the instance, whose fields do not count. */
function textOf(value: object, { instance, classes }: Start): string | undefined {
  return unlessThrown(() => {
    const encoder = new LinkingEncoder(classes);
    const bodies: Json[] = [];
    encoder.link(value);
    // The loop also visits the objects that it adds.
    for (const part of encoder.ids.keys()) if (part !== instance) bodies.push(encoder.bodyOf(part));
    return JSON.stringify(bodies);
  });
}

function bothSides(ofOld: string, ofThis: string): string {
  const former = `begin with \`const before = structuredClone(this.${ofThis})\` if you need its former value`;
  return `it uses both old.${ofOld} and this.${ofThis}, which are one object: use only this.${ofThis}, and ${former}. ${OWN_CLASSES}`;
}

function changedKept(field: string): string {
  const advice = `write this.${field} instead to keep the change, or work on \`structuredClone(old.${field})\``;
  return `it changes old.${field}, which this.${field} holds too: ${advice}. ${OWN_CLASSES}`;
}

function changedAssigned(field: string, holder: string): string {
  const advice = `read only this.${holder} after the assignment, or write \`this.${holder} = structuredClone(old.${field})\``;
  return `it changes old.${field}, which this.${holder} holds too, and reads it from \`old\` again: ${advice}. ${OWN_CLASSES}`;
}

function staleVariable(field: string): string {
  const problem = `it destructures ${field} from \`old\`, and uses it after a step has changed this.${field}`;
  const advice = `read old.${field} in the first step that needs it, and this.${field} in later ones`;
  return `${problem}, in an object that skips a version: ${advice}`;
}

function staleRead(field: string): string {
  const advice =
    `if an earlier step has changed it, read this.${field}; ` +
    `if this step has, put old.${field} in a variable at the start of this step`;
  return `it reads old.${field} after this.${field} has changed, in an object that skips a version: ${advice}`;
}
