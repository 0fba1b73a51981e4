import { print, type Token, tokenize } from "./tokens.ts";

/**
 * Replaces the code `find`. Code is compared token by token, so layout and comments do not matter, and identifiers may
 * have been renamed. If `find` is too short to be recognised after a rename, `context` is a longer excerpt around it.
 */
export type Edit = readonly [find: string, replace: string, context?: string];

/** A known bug of some Raft implementation, or a likely one of replicated objects, as edits to one file. */
export interface Mutant {
  readonly name: string;
  /** Where the code was when the mutant was written. All files are searched; this one is preferred. */
  readonly file: string;
  readonly edits: readonly Edit[];
}

/** The tokens of each file, by path. */
export type Sources = ReadonlyMap<string, readonly Token[]>;

/** A file with a bug in it. */
export interface Mutated {
  readonly file: string;
  readonly source: string;
}

interface Match {
  readonly at: number;
  /** Maps each name in the pattern to the identifier that stands in its place. */
  readonly names: ReadonlyMap<string, Token>;
  /** How many of these differ. */
  readonly renames: number;
}

/**
 * Applies a mutant where it matches with the fewest renames. The replacements get the same renames.
 * @throws Error if no code matches, or if several places match equally well.
 */
export function mutate(mutant: Mutant, sources: Sources): Mutated {
  const edits = mutant.edits.map(([find, replace, context = find]) => ({
    find: tokenize(find),
    replace: tokenize(replace),
    context: tokenize(context),
  }));
  const old = sources.get(mutant.file) ?? [];
  const isUnchanged = edits.every(({ find }) => exactMatches(find, old).length === 1);
  const candidates = (isUnchanged ? [[mutant.file, old] as const] : [...sources]).flatMap(([file, tokens]) => {
    const isPreferred = file === mutant.file;
    const matches = edits.map(({ find, context }) => locate(find, context, tokens, isPreferred));
    const renames = matches.reduce((sum, [match]) => sum + (match?.renames ?? Number.POSITIVE_INFINITY), 0);
    return Number.isFinite(renames) ? { file, tokens, matches, cost: renames + (isPreferred ? 0 : 0.5) } : [];
  });
  const [best, ...others] = cheapest(candidates, ({ cost }) => cost);
  if (best === undefined) throw new Error(`"${mutant.name}": no code matches; it was in ${mutant.file}`);
  if (others.length > 0 || best.matches.some(({ length }) => length > 1)) {
    const files = [best, ...others].map(({ file }) => file).join(", ");
    throw new Error(`"${mutant.name}": several places match equally well, in ${files}`);
  }

  const matches = best.matches.flat();
  const shared = matches.flatMap(({ names }) => [...names]);
  const splices = edits.map(({ find, replace }, index) => {
    const { at, names } = matches[index] as Match;
    return { at, length: find.length, tokens: renamed(replace, new Map([...shared, ...names])) };
  });
  let result = best.tokens;
  for (const { at, length, tokens } of splices.sort((one, other) => other.at - one.at))
    result = result.toSpliced(at, length, ...tokens);
  return { file: best.file, source: print(result) };
}

/** The best matches of `find` in a file. The context is not needed while the code is unchanged and in its old file. */
function locate(find: Token[], context: Token[], tokens: readonly Token[], isPreferred: boolean): Match[] {
  const exact = isPreferred ? exactMatches(find, tokens) : [];
  if (exact.length === 1) return exact;
  const [inContext] = exactMatches(find, context);
  if (inContext === undefined) throw new Error(`the context of "${print(find)}" does not contain it`);
  const best = cheapest(matchesOf(context, tokens), ({ renames }) => renames);
  return best.map((match) => ({ ...match, at: match.at + inContext.at }));
}

function exactMatches(pattern: readonly Token[], tokens: readonly Token[]): Match[] {
  return matchesOf(pattern, tokens).filter(({ renames }) => renames === 0);
}

/** All places that differ from the pattern only by a one-to-one renaming of at most half of its names. */
function matchesOf(pattern: readonly Token[], tokens: readonly Token[]): Match[] {
  const matches: Match[] = [];
  for (let at = 0; at + pattern.length <= tokens.length; at++) {
    let same = 0;
    while (same < pattern.length && pattern[same]?.shape === tokens[at + same]?.shape) same++;
    if (same < pattern.length) continue;
    const pairs = pattern.flatMap(({ name }, offset) => (name ? [[name, tokens[at + offset] as Token] as const] : []));
    const names = new Map(pairs);
    const isConsistent = pairs.every(([old, { name }]) => names.get(old)?.name === name);
    const isOneToOne = new Set(pairs.map(([, { name }]) => name)).size === names.size;
    const renames = [...names].filter(([old, { name }]) => old !== name).length;
    if (isConsistent && isOneToOne && renames <= names.size / 2) matches.push({ at, names, renames });
  }
  return matches;
}

function renamed(tokens: readonly Token[], names: Match["names"]): Token[] {
  return tokens.map((token, at) => ({
    ...token,
    text: names.get(token.name ?? "")?.text ?? token.text,
    gap: at === 0 ? " " : token.gap,
  }));
}

function cheapest<Item>(items: readonly Item[], costOf: (item: Item) => number): Item[] {
  const least = Math.min(...items.map(costOf));
  return items.filter((item) => costOf(item) === least);
}
