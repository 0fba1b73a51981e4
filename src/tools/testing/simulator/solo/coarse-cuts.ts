import { isObject } from "../../../../base/is-object.ts";
import type { SoloStep } from "./steps.ts";

// Halving a long run rarely helps: a bug that depends on a count passes without either half, and each attempt plays
// thousands of steps. These cuts come first, because one success removes most of the run.

const TAILS = [8, 16, 32];
/** How many kinds of command are left out in turn, the most frequent first. */
const MAX_KINDS = 8;
/** A longer text is content, and names no kind. */
const MAX_NAME_LENGTH = 64;

/** Plays these steps. @returns the steps up to the failure, or undefined if they do not fail alike. */
type Attempt = (fewer: readonly SoloStep[]) => Promise<readonly SoloStep[] | undefined>;

/** Tries the last few steps of a failed run alone, and then all its steps without one kind of command. */
export async function cutCoarsely(steps: readonly SoloStep[], attempt: Attempt): Promise<void> {
  for (const length of TAILS) {
    if (length < steps.length && (await attempt(steps.slice(-length))) !== undefined) return;
  }
  let best = steps;
  const tried = new Set<string>();
  while (tried.size < MAX_KINDS) {
    const kind = commonestKind(best, tried);
    if (kind === undefined) return;
    tried.add(kind);
    best = (await attempt(best.filter((step) => !kindsOf(step).includes(kind)))) ?? best;
  }
}

/** The untried kind with the most steps. A kind that all commands share is skipped. */
function commonestKind(steps: readonly SoloStep[], tried: ReadonlySet<string>): string | undefined {
  const counts = new Map<string, number>();
  for (const kind of steps.flatMap(kindsOf)) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  const commands = steps.filter(({ kind }) => kind === "command").length;
  const candidates = [...counts].filter(([kind, count]) => !tried.has(kind) && count < commands);
  return candidates.sort(([, one], [, other]) => other - one)[0]?.[0];
}

/** No field is known to name a command's kind, so each of its keys and short values counts as one, such as `op=view`. */
function kindsOf({ kind, input }: SoloStep): string[] {
  if (kind !== "command") return [];
  if (!isObject(input)) return isName(input) ? [String(input)] : [];
  if (ArrayBuffer.isView(input)) return [];
  const fields = Array.isArray(input) ? Object.entries(input.slice(0, 2)) : Object.entries(input);
  return fields.flatMap(([key, value]) => (isName(value) ? [key, `${key}=${value}`] : [key]));
}

function isName(value: unknown): boolean {
  return typeof value === "string" ? value.length <= MAX_NAME_LENGTH : !isObject(value);
}
