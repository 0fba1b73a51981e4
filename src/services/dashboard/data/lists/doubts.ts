import { similarName } from "../../../../base/options/misspelling.ts";
import { plural } from "../../../../base/quantities.ts";
import { type Condition, TESTS } from "./conditions.ts";
import type { Kind } from "./keys.ts";
import { pathsIn } from "./read.ts";
import type { Search, Seen, Summary } from "./summary.ts";

// A class has no schema, so only the objects that have been read can show that a query is not what its user means.

const ADVICE: Partial<Record<Kind, string>> = {
  boolean: 'true or false. Type one of those, and choose "is"',
  number: "numbers. Type one such as 1200.5, without commas or units",
  bigint: "whole numbers. Type one such as 1200, without commas or units",
  date: "dates. Type one such as 2026-12, 2026-12-24 or 2026-12-24 10:15",
  other: 'lists or records. For a list, choose "contains". For a record, name a part, as in address.city',
};

/** Why the result means nothing, if the objects that remain are like those so far. */
export function mistakesOf({ info, query, sample }: Search, { seen, read }: Summary): string[] {
  if (sample.length + read === 0) return [];
  const indexed = info.indexes.flatMap(({ fields }) => fields);
  return query.paths.flatMap((path, place) => {
    const { kinds } = seen[place] as Seen;
    if (kinds.length === 0 && !indexed.includes(path)) {
      const similar = similarName(path, [...pathsIn(sample), ...indexed]);
      const advice =
        similar === undefined
          ? " A field that only another release declares is left out."
          : ` Did you mean ${JSON.stringify(similar)}?`;
      return [`No ${info.name} that was read has the field ${JSON.stringify(path)}.${advice}`];
    }
    const held = kinds.filter((kind) => kind !== "null");
    const misfits = (one: Condition) => held.length > 0 && !held.some((kind) => one.kinds.includes(kind));
    return query.conditions
      .filter((one) => one.path === path && misfits(one))
      .map(({ test, text }) => {
        const advice = test === "has" ? 'no texts or lists. Choose "is"' : ADVICE[held[0] as Kind];
        return `${path} ${TESTS[test]} ${JSON.stringify(text)}: ${path} holds ${advice}.`;
      });
  });
}

/** What the result leaves out, or may include against its user's intent. */
export function warningsOf({ query }: Search, { seen, notNumbers }: Summary): string[] {
  const objects = (count: number) => plural(count, "object has", "objects have");
  const warnings = query.paths.flatMap((path, place) => {
    const { lacking, otherCase, doubt } = seen[place] as Seen;
    const conditions = query.conditions.filter((one) => one.path === path);
    const asksForEmpty = conditions.some(({ test }) => test === "empty" || test === "filled");
    return [
      lacking > 0 && !asksForEmpty && `${objects(lacking)} no ${path}, which counts as empty.`,
      otherCase !== undefined &&
        `${path} also has the value ${JSON.stringify(otherCase)}, which differs in letter case or spaces. "contains" ignores those.`,
      doubt,
    ];
  });
  const unadded = notNumbers > 0 && `${objects(notNumbers)} no number in ${query.sum}. The total leaves those out.`;
  return [...warnings, unadded].filter((warning) => typeof warning === "string");
}
