import { isTypo } from "./typo.ts";

/** What the source of a class and of its base classes says about its fields. Plain data, so it can cross threads. */
export interface ClassFields {
  /** The fields that it defines or uses. */
  readonly names: ReadonlySet<string>;
  /** False if it may have others: it uses `this[name]` or passes `this` on, or some source cannot be read. */
  readonly isComplete: boolean;
  /** The getters and methods that no field hides. */
  readonly members: ReadonlyMap<string, "getter" | "method">;
  /** The names that follow a `delete`, of any object. Undefined stands for a computed name of `this`. */
  readonly deleted: ReadonlySet<string | undefined>;
  /** All identifiers and strings outside its static members. */
  readonly words: ReadonlySet<string>;
  /** By field, the source of the first value that it is given. */
  readonly initializers: ReadonlyMap<string, string>;
}

/**
 * Why no object of a class has a field, with advice; undefined if one may have it. Of a class whose fields are not all
 * known, only a near miss of a known one is reported.
 */
export function whyMissing({ names, isComplete, members, words }: ClassFields, name: string): string | undefined {
  if (names.has(name)) return undefined;
  const kind = members.get(name);
  if (kind !== undefined) return `${name} is a ${kind}, and only fields are stored; keep its result in a field`;
  const meant = [...names].find((known) => isTypo(name, known));
  if (!isComplete && (meant === undefined || words.has(name))) return undefined;
  if (meant !== undefined) return `the class sets no field ${name}; did you mean ${meant}?`;
  if (name === "id") return "the id is not a field, unless the constructor stores its argument in one";
  return `the class sets no field ${name}; use one of its fields (${[...names].join(", ") || "none"})`;
}
