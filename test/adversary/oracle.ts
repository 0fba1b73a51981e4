import assert from "node:assert/strict";
import type { Operation } from "../../src/tools/testing/index.ts";

export type Input = { op: "get"; key: string } | { op: "append"; key: string; value: string };
type Call = Operation<Input, unknown>;

/** What a watch of one key has reported. */
export interface Watched {
  readonly key: string;
  /** The calls on the key that had begun when the watch started, with the outcomes that they had then. */
  readonly before: readonly Pick<Call, "input" | "outcome">[];
  readonly values: readonly string[];
}

/**
 * Checks that a watch has reported consecutive changes. None was acknowledged before its start, and it has skipped no
 * successful append that began after its start.
 */
export function checkWatch({ before, values }: Watched, calls: readonly Call[], final: string): void {
  if (values[0] === undefined) return;
  const order = wordsOf(final);
  const skipped = order.slice(0, wordsOf(values[0]).length - 1);
  for (const [at, value] of values.entries()) {
    assert(value === order.slice(0, skipped.length + at + 1).join(""), `a watch reported "${value}" out of turn`);
  }
  const earlier = new Map(before.map(({ input, outcome }) => [input.op === "append" && input.value, outcome]));
  for (const { input, outcome } of calls) {
    if (input.op === "get" || outcome !== "ok") continue;
    const { value } = input;
    if (skipped.includes(value)) assert(earlier.has(value), `a watch missed "${value}", which began after its start`);
    else assert(earlier.get(value) !== "ok", `a watch started before "${value}", which was acknowledged already`);
  }
}

/**
 * Checks that the calls on one key are linearizable. Each append adds a unique word and a space, so the final value
 * gives the only possible order. This needs no search, and so has a verdict however many outcomes are unknown.
 */
export function checkAppends(calls: readonly Call[], final: string): void {
  const order = wordsOf(final);
  const appended = new Set(calls.flatMap(({ input }) => (input.op === "append" ? [input.value] : [])));
  for (const word of order) assert(appended.delete(word), `"${word}" was applied more often than it was proposed`);

  const placed = calls.flatMap((call) => {
    const position = positionOf(call, order, final);
    return position === undefined ? [] : [{ ...call, position }];
  });
  for (const earlier of placed.filter(({ outcome }) => outcome === "ok")) {
    const later = placed.find(({ call, position }) => call > (earlier.return as number) && position < earlier.position);
    if (later) assert.fail(`${JSON.stringify(later)} took effect before the earlier ${JSON.stringify(earlier)}`);
  }
}

/** Where a call took effect, if it did. A read lies between two appends. */
function positionOf({ client, input, output, outcome }: Call, order: string[], final: string): number | undefined {
  if (input.op === "get") {
    if (outcome !== "ok") return undefined;
    const seen = String(output ?? "");
    assert(final.startsWith(seen), `${client} read "${seen}", which is no prefix of "${final}"`);
    return wordsOf(seen).length - 0.5;
  }
  const position = order.indexOf(input.value);
  if (outcome === "ok") assert(position >= 0, `"${input.value}" was acknowledged, but is lost`);
  if (outcome === "failed") assert(position < 0, `"${input.value}" was refused, but is applied`);
  return position < 0 ? undefined : position;
}

function wordsOf(text: string): string[] {
  return text.match(/\S+ /g) ?? [];
}
