import type { ClassDraw } from "./draw.ts";
import { type Index, kindOf, type Release } from "./fixtures/thing.ts";

// Draws the releases of a class.

const KINDS = ["code", "num", "any", "tags", "place", "book"] as const;

/** The weight of each way in which a release differs from the previous one. */
export const CHANGES = {
  add: 4,
  remove: 3,
  getter: 0.5,
  method: 0.5,
  rename: 1,
  expand: 3,
  contract: 2,
  convert: 1.5,
  move: 1.5,
  raise: 3,
  stamp: 2,
  memo: 3,
  index: 4,
  unindex: 1,
  history: 1,
  callbacks: 1,
};

export function firstRelease(draw: ClassDraw): Release {
  const fields = KINDS.map((kind) => draw.name(kind));
  return {
    version: 0,
    since: 0,
    fields,
    members: {},
    mirrors: [],
    migrations: [],
    indexes: { [draw.name("by")]: drawIndex(draw, fields), [draw.name("by")]: drawIndex(draw, fields) },
    history: draw.chance(0.4),
    hasCallbacks: true,
    isOpaque: draw.chance(0.25),
  };
}

/** @returns a changed copy, which equals `last` if that has nothing to which the change applies. */
export function changed(draw: ClassDraw, last: Release, change: keyof typeof CHANGES): Release {
  const next = structuredClone(last);
  const withField = (kinds: readonly string[], use: (field: string) => void) => () => {
    const free = next.fields.filter((field) => kinds.includes(kindOf(field)) && !next.mirrors.flat().includes(field));
    // The latest field is the one that idle objects lack.
    const field = draw.chance(0.4) ? free.at(-1) : draw.any(free);
    if (field !== undefined) use(field);
  };
  const add = (kind: string) => {
    const field = draw.name(kind);
    next.fields.push(field);
    return field;
  };
  const remove = (field: string) => {
    next.fields = next.fields.filter((other) => other !== field);
    for (const [name, { fields }] of Object.entries(next.indexes)) {
      if (fields.includes(pathOf(field))) delete next.indexes[name];
    }
  };
  const raise = (isCompatible: boolean) => {
    next.version++;
    next.since = isCompatible ? draw.pick([last.since, last.since, last.version]) : next.version;
    return next.version;
  };
  const replaceBy = (member: "getter" | "method") =>
    withField(KINDS, (field) => {
      remove(field);
      next.members[field] = member;
      if (draw.chance(0.5)) raise(draw.chance(0.5));
    });
  const changes = {
    add: () => add(draw.pick(KINDS)),
    remove: withField(KINDS, remove),
    getter: replaceBy("getter"),
    method: replaceBy("method"),
    rename: withField(KINDS, (source) => {
      next.migrations.push({ version: raise(false), does: "copy", source, target: add(kindOf(source)) });
      remove(source);
    }),
    expand: withField(["code", "num"], (source) => {
      const target = add(kindOf(source));
      next.migrations.push({ version: raise(true), does: "copy", source, target });
      next.mirrors.push([source, target]);
    }),
    contract() {
      const [old] = next.mirrors.pop() ?? [];
      if (old === undefined) return;
      remove(old);
      next.since = next.version;
    },
    convert: withField(["code", "num"], (source) => {
      next.migrations.push({ version: raise(false), does: "convert", source, target: source });
    }),
    move: withField(["tags", "book"], (source) => {
      next.migrations.push({ version: raise(false), does: "move", source, target: add(kindOf(source)) });
    }),
    raise: () => raise(true),
    stamp: () => next.migrations.push({ version: raise(true), does: "stamp", source: "", target: draw.name("stamp") }),
    memo: () => (next.fields.includes("memo") ? remove("memo") : next.fields.push("memo")),
    index: () => (next.indexes[draw.name("by")] = drawIndex(draw, next.fields)),
    unindex: () => delete next.indexes[draw.any(Object.keys(next.indexes)) ?? ""],
    history: () => (next.history = true),
    callbacks: () => (next.hasCallbacks = false),
  };
  changes[change]();
  return next;
}

export function drawIndex(draw: ClassDraw, fields: readonly string[]): Index {
  const pathsOf = (...kinds: string[]) =>
    kinds.flatMap((kind) => fields.filter((field) => kindOf(field) === kind).map(pathOf));
  const first = draw.any(pathsOf("code", "code", "num", "any", "any", "tags", "place")) ?? "edits";
  const second = draw.chance(0.4) && draw.any(pathsOf("code", "num", "any", "place").filter((path) => path !== first));
  return {
    fields: second ? [first, second] : [first],
    unique: draw.chance({ code: 0.7, tags: 0.6, any: 0.15 }[kindOf(first)] ?? 0),
    ...(kindOf(first) === "tags" && { each: first }),
  };
}

function pathOf(field: string): string {
  return kindOf(field) === "place" ? `${field}.city` : field;
}
