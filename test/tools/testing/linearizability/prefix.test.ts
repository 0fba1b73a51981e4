import { expect, test } from "vitest";
import { seededRandom } from "../../../../src/base/random.ts";
import type { Operation } from "../../../../src/tools/testing/history.ts";
import { checkLinearizable } from "../../../../src/tools/testing/linearizability/check.ts";
import {
  beginningWith,
  type KeyValueInput,
  keyValueModel,
} from "../../../../src/tools/testing/linearizability/key-value.ts";
import { Prefix } from "../../../../src/tools/testing/linearizability/prefix.ts";

/** Appends that do not overlap, and then a get. */
function appendsAndGet(values: readonly string[], read: string): Operation<KeyValueInput, unknown>[] {
  const inputs = values.map((value): KeyValueInput => ({ op: "append", key: "k", value }));
  inputs.push({ op: "get", key: "k" });
  return inputs.map((input, at) => ({
    client: 1,
    input,
    output: input.op === "get" ? read : undefined,
    call: 2 * at,
    return: 2 * at + 1,
    outcome: "ok",
  }));
}

test("a prefix behaves like the string that it stands for", () => {
  // The halves of a surrogate pair sort before U+FFFF, and an append may split the pair.
  const units = ["a", "b", "\ud83d", "\ude00", "\uffff"];
  for (let seed = 0; seed < 500; seed++) {
    const random = seededRandom(seed);
    const below = (limit: number) => Math.floor(random() * limit);
    const alphabet = 2 + below(4);
    const text = (limit: number) => Array.from({ length: below(limit) }, () => units[below(alphabet)]).join("");
    const texts = [...new Set(Array.from({ length: below(12) }, () => text(7)))].sort();
    const reached = [{ string: "", prefix: Prefix.empty(texts) }];
    for (let step = 0; step < 30; step++) {
      const before = reached[below(reached.length)] as (typeof reached)[number];
      const suffix = text(3);
      const string = before.string + suffix;
      const prefix = before.prefix.followedBy(suffix);
      expect(prefix !== undefined, `seed ${seed}`).toBe(texts.some((one) => one.startsWith(string)));
      if (prefix === undefined) continue;
      reached.push({ string, prefix });
      const same = reached.filter((other) => other.string === string);
      const sameKey = reached.filter((other) => other.prefix.key === prefix.key);
      const equal = reached.filter((other) => prefix.standsFor(other.string));
      expect([sameKey, equal], `seed ${seed}`).toEqual([same, same]);
    }
  }
});

test("the keys of the states that the search keeps do not grow with the string", () => {
  const values = Array.from({ length: 1_000 }, (_, at) => `${at} `);
  const operations = appendsAndGet(values, values.join("")).map(({ input, output }) => ({ input, output }));
  const narrow = keyValueModel.narrow?.(operations);
  let state = narrow?.init();
  for (const { input, output } of operations) {
    state = narrow?.step(state, input, output);
    expect(narrow?.stateKey?.(state).length).toBeLessThan(30);
  }
});

test("a violation shows the string itself as its state, also after an initial value", async () => {
  const check = (read: string) => checkLinearizable(appendsAndGet(["b", "c"], read), beginningWith(keyValueModel, "a"));
  expect(await check("abc")).toMatchObject({ verdict: "ok" });
  expect(await check("abcd")).toMatchObject({
    verdict: "illegal",
    violations: [{ state: expect.stringContaining("value: 'abc'") }],
  });
});
