import { isDeepStrictEqual as same } from "node:util";
import { classOf, type Fields, failure, namedInMigrate, type Release, type Runtime } from "../fixtures/thing.ts";

// The manual's rules for one object: which releases may use it, and which fields it keeps.

export const REFUSED = "ERR_MACHINE_MODULE";

/** What has happened to a field. The numbers are versions. */
interface Past {
  /** The highest that has declared it. */
  declaredBy?: number | undefined;
  /** The lowest that has deleted it, or has worked on the object after its deletion. */
  deletedBy?: number | undefined;
  droppedBy?: number | undefined;
  /** Whether code that does not declare it has assigned it. */
  isAdded?: boolean;
}

export interface Stored {
  readonly version: number;
  readonly since: number;
  readonly fields: Fields;
  readonly past: Readonly<Record<string, Readonly<Past>>>;
  /** Whether the `migrate` of the release that has created or migrated it may read any field. */
  readonly isOpaque?: boolean | undefined;
}

/** Takes the words of a warning that must be logged. */
export type Warn = (...words: string[]) => void;

/** All classes share this runtime, which {@link run} fills in. */
const runtime = {} as Runtime;
const instances = new WeakMap<Release, Fields>();

/** What the constructor of a release produces. */
function initialOf(release: Release): Fields {
  if (!instances.has(release)) instances.set(release, new (classOf(release, runtime))());
  return instances.get(release) as Fields;
}

/** A field gets its initial value once, so a deleted one is not new. */
export function newFields(release: Release, { fields, past }: Stored): string[] {
  return Object.keys(initialOf(release)).filter((field) => !(field in fields) && past[field]?.deletedBy === undefined);
}

/** Whether loading the object would change it. */
export function isBehind(release: Release, stored: Stored | undefined): boolean {
  return stored !== undefined && (stored.version < release.version || newFields(release, stored).length > 0);
}

/** The object as the methods of a release find it. @throws REFUSED */
export function loaded(release: Release, found: Stored | undefined, warn: Warn = () => {}): Stored {
  const { version, since } = release;
  const stored = found ?? { version, since, fields: {}, past: {}, isOpaque: release.isOpaque };
  const isNewer = stored.version > version;
  if (isNewer && stored.since > version) throw failure(REFUSED);
  const added = newFields(release, stored);
  const fields = { ...stored.fields };
  const past = { ...stored.past };
  for (const [field, value] of Object.entries(initialOf(release))) {
    const own: Past = { ...past[field] };
    const { declaredBy = 0, deletedBy = 0, droppedBy = 0 } = own;
    if (added.includes(field)) {
      if (droppedBy > version || (isNewer && stored.isOpaque)) throw failure(REFUSED);
      fields[field] = value;
    } else if (!(field in fields)) {
      if (deletedBy > version) throw failure(REFUSED);
      own.deletedBy = Math.min(deletedBy, version);
    }
    if (!isNewer || added.includes(field)) own.declaredBy = Math.max(declaredBy, version, stored.version);
    past[field] = own;
  }
  if (found === undefined) implyDrop(release, fields, past);
  const completed = { ...stored, fields, past };
  const next = stored.version < version ? migrated(release, completed, stored.fields, warn) : completed;
  // The class takes any field, so it may hide a method.
  if (Object.keys(next.fields).some((name) => release.members[name] === "getter")) throw failure(REFUSED);
  for (const field of added) if (isNewer || past[field]?.droppedBy !== undefined) warn(field, "initial value");
  return next;
}

/** An object without a field that `migrate` reads by name counts as having dropped it. */
function implyDrop(release: Release, fields: Fields, past: Record<string, Past>): void {
  if (release.since === release.version) return;
  for (const field of namedInMigrate(release).filter((field) => !(field in fields)))
    past[field] = { ...past[field], droppedBy: past[field]?.droppedBy ?? release.version };
}

function migrated(release: Release, stored: Stored, oldFields: Fields, warn: Warn): Stored {
  const { version, since } = release;
  const isCompatible = since < version;
  const fields = { ...stored.fields };
  const past = { ...stored.past };
  const movable: string[] = [];
  for (const [field, own] of Object.entries(past)) {
    const { declaredBy, droppedBy, isAdded = false } = own;
    const deletedBy = field in fields ? undefined : own.deletedBy;
    if ((declaredBy ?? 0) >= version || (isCompatible && (isAdded || deletedBy !== undefined))) {
      past[field] = { declaredBy, deletedBy, droppedBy, isAdded: isCompatible && isAdded };
    } else {
      if (isAdded && field in fields) movable.push(field);
      else delete fields[field];
      past[field] = { droppedBy: declaredBy === undefined ? droppedBy : version, isAdded: field in fields };
    }
  }
  implyDrop(release, fields, past);
  const missed: string[] = [];
  const read = new Set<string>();
  const old = new Proxy(structuredClone(oldFields), {
    get(target, field: string) {
      if (!(field in target) && stored.past[field]?.deletedBy === undefined) missed.push(field);
      read.add(field);
      return target[field];
    },
  });
  try {
    const next = { version, since, fields, past, isOpaque: release.isOpaque };
    const { after } = run(release, next, calling("migrate", [stored.version, old]));
    for (const field of missed) warn(`old.${field}`);
    // No `migrate` both reads and assigns a field that its class does not declare.
    const moved = movable.filter((field) => read.has(field));
    return {
      ...after,
      fields: Object.fromEntries(Object.entries(after.fields).filter(([field]) => !moved.includes(field))),
      past: { ...after.past, ...Object.fromEntries(moved.map((field) => [field, { ...past[field], isAdded: false }])) },
    };
  } catch (error) {
    throw (error as Error).message === "PLANNED" ? failure(REFUSED) : error;
  }
}

export function calling(method: string, args: readonly unknown[]) {
  return (thing: Fields): unknown => Reflect.apply(thing[method] as () => unknown, thing, args);
}

/** Runs code on a plain copy of a loaded object. `after` is `before` unless the code has changed a field. */
export function run(release: Release, before: Stored, code: (thing: Fields) => unknown, services?: Runtime) {
  const { version } = release;
  const initial = initialOf(release);
  const past = { ...before.past };
  const note = (field: string, news: Past) => Object.assign(past, { [field]: { ...past[field], ...news } });
  const thing = new Proxy<Fields>(
    Object.setPrototypeOf(structuredClone(before.fields), Object.getPrototypeOf(initial)),
    {
      set(target, field: string, value) {
        if (!Object.hasOwn(initial, field)) note(field, { isAdded: true });
        return Reflect.set(target, field, value);
      },
      deleteProperty(target, field: string) {
        const { declaredBy, deletedBy = version } = past[field] ?? {};
        note(field, declaredBy === undefined ? { isAdded: false } : { deletedBy: Math.min(deletedBy, version) });
        return Reflect.deleteProperty(target, field);
      },
    },
  );
  Object.assign(runtime, services);
  const result = code(thing);
  const fields = { ...thing };
  if (same(fields, before.fields)) return { result, after: before };
  if (before.version > version) for (const field of Object.keys(initial)) note(field, { declaredBy: version });
  return { result, after: { ...before, version, since: Math.max(before.since, release.since), fields, past } };
}
