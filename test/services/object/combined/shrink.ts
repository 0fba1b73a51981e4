import type { History } from "./history.ts";
import { play } from "./play.ts";
import { isObject } from "./values.ts";

/** Bounds the time that a failing test takes. */
const MAX_PLAYS = 1_500;

/** Shortens a history that fails. @returns the difference, and the history as an argument for `play`. */
export async function shrink(failing: History, firstDifference: string): Promise<string> {
  let [history, difference] = [failing, firstDifference];
  let plays = 0;
  for (let before: History | undefined; before !== history;) {
    before = history;
    let candidates = [...shortenings(history)] as History[];
    for (let at = 0; at < candidates.length && plays < MAX_PLAYS; plays++) {
      const shorter = candidates[at] as History;
      const found = await play(shorter);
      if (found === undefined) at++;
      else [history, difference, candidates] = [shorter, found, [...shortenings(shorter)] as History[]];
    }
  }
  return `${difference}\nplay([\n${history.map((action) => `  ${JSON.stringify(action)},\n`).join("")}])`;
}

/** Copies of a value that each lack one element of one array: outer arrays first, and each from its end. */
function* shortenings(value: unknown): Generator<unknown> {
  if (Array.isArray(value)) {
    for (let at = value.length - 1; at >= 0; at--) yield value.toSpliced(at, 1);
    for (const [at, item] of value.entries()) for (const shorter of shortenings(item)) yield value.with(at, shorter);
  } else if (isObject(value)) {
    for (const key in value) for (const shorter of shortenings(value[key])) yield { ...value, [key]: shorter };
  }
}
