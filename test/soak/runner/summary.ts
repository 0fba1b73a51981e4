import { formatElapsed } from "./duration.ts";
import { nameOf, type Search } from "./searches.ts";
import type { Turn } from "./turn.ts";

/** The end of a soak's output, with the failures last. A soak passes if a turn has passed and none has failed. */
export function summarize(searches: readonly Search[], turns: readonly Turn[]): { text: string; hasPassed: boolean } {
  const withVerdict = (verdict: Turn["verdict"]) => turns.filter((turn) => turn.verdict === verdict);
  const passed = withVerdict("passed");
  const failed = withVerdict("failed");
  const finished = new Set([...passed, ...failed].map(({ search }) => search));
  const missed = searches.filter((search) => !turns.some((turn) => turn.search === search));

  const paragraphs: string[] = [];
  if (missed.length > 0) paragraphs.push(`No turn for: ${missed.map(nameOf).sort().join(" ")}`);
  for (const { search, ms, command } of withVerdict("unfinished")) {
    paragraphs.push(`${nameOf(search)} was stopped after ${formatElapsed(ms)}, without a verdict:\n  ${command}`);
  }
  paragraphs.push(
    `${finished.size} of ${searches.length} searches finished a turn. Turns: ${passed.length} passed, ${failed.length} failed.`,
  );
  if (finished.size === 0) paragraphs.push("Nothing was checked. Give it more time with --for.");
  for (const { search, command, failure } of turns) {
    if (failure === undefined) continue;
    paragraphs.push(
      `FAILED ${nameOf(search)}: ${failure.reason}\nIts output and files are in ${failure.folder}. To repeat it:\n  ${command}`,
    );
  }
  return { text: paragraphs.join("\n\n"), hasPassed: passed.length > 0 && failed.length === 0 };
}
