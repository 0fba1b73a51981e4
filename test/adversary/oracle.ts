import assert from "node:assert/strict";
import type { Operation } from "../../src/testing/index.ts";

export type Input = { op: "get"; key: string } | { op: "append"; key: string; value: string };
type Call = Operation<Input, unknown>;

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
