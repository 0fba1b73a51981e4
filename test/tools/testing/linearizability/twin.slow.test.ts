import { expect, test } from "vitest";
import { seededRandom } from "../../../../src/base/random.ts";
import { KeyValueMap } from "../../../../src/cluster/kv/map/key-value.ts";
import type { Operation } from "../../../../src/tools/testing/history.ts";
import { checkLinearizable } from "../../../../src/tools/testing/linearizability/check.ts";
import type { KeyValueInput } from "../../../../src/tools/testing/linearizability/key-value.ts";
import { keyValueModel } from "../../../../src/tools/testing/linearizability/key-value.ts";
import { isSoak } from "../../../built/seed.ts";
import { isLinearizable, perform } from "./brute-force.ts";

type Call = Operation<KeyValueInput, unknown>;

const PLAIN = ["get", "get", "get", "put", "append", "append", "cas", "delete"] as const;
const VERSIONED = ["get", "entry", "entry", "put", "set", "set", "set", "append", "cas", "delete"] as const;
const TIMED = [
  "get",
  "get",
  "get",
  "entry",
  "put",
  "set",
  "append",
  "cas",
  "increment",
  "increment",
  "expire",
] as const;

/** A few overlapping calls with few distinct values. Most outputs fit some order, but the times may not allow it. */
function randomHistory(seed: number, kinds: readonly KeyValueInput["op"][]): Call[] {
  const random = seededRandom(seed);
  const below = (limit: number) => Math.floor(random() * limit);
  const texts = ["a", "b", "c", "ab", "ac"];
  const value = () => (random() < 0.1 ? 1 : texts[below(random() < 0.5 ? 2 : 5)]);
  const map = new KeyValueMap();
  const apply = (input: KeyValueInput): unknown => {
    try {
      return perform(map, input);
    } catch {
      return undefined;
    }
  };
  const commandOn = (key: string): KeyValueInput => {
    const op = kinds[below(kinds.length)] ?? "get";
    if (op === "get" || op === "entry" || op === "delete") return { op, key };
    if (op === "append") return { op, key, value: texts[below(3)] ?? "a" };
    if (op === "put") return { op, key, value: value() };
    if (op === "set") return { op, key, value: value(), ...(random() < 0.8 ? { version: below(4) } : {}) };
    if (op === "increment") return { op, key, by: 1 };
    if (op === "expire") return { op, key, ttlMs: random() < 0.5 ? 1 : null };
    return { op, key, expected: random() < 0.3 ? undefined : value(), value: value() };
  };
  const withTtl = (input: KeyValueInput): KeyValueInput =>
    ("value" in input || "by" in input) && random() < 0.5 ? { ...input, ttlMs: 1 } : input;
  const hasDeadlines = kinds.includes("expire");
  const spread = 2 + below(6);
  return Array.from({ length: 3 + below(5) }, (_, at): Call => {
    const key = random() < 0.9 ? "k" : "l";
    const input = hasDeadlines ? withTtl(commandOn(key)) : commandOn(key);
    // Some of these keys have no deadline, which makes the history illegal.
    if (hasDeadlines && random() < 0.25) apply({ op: "delete", key });
    const isUnknown = random() < 0.3;
    const call = at + below(spread);
    const common = { client: at, input, call };
    const told = isUnknown && random() < 0.5 ? undefined : apply(input);
    if (random() < 0.05) return { ...common, return: call + below(spread), outcome: "failed" };
    if (isUnknown) return { ...common, outcome: "unknown" };
    return { ...common, output: outputOf(input, told), return: call + below(spread), outcome: "ok" };
  });

  function outputOf(input: KeyValueInput, told: unknown): unknown {
    const isWrong = random() < 0.2;
    if (input.op === "get") return isWrong ? value() : (told ?? null);
    if (input.op === "entry") return isWrong ? { value: value(), version: 1 + below(3) } : (told ?? null);
    if (input.op === "set") {
      const { ok, version } = told as { ok: boolean; version: number };
      if (isWrong) return random() < 0.5 ? { ok: !ok } : { ok, version: below(4) };
      return random() < 0.5 ? { ok } : { ok, version };
    }
    if (input.op === "increment") return isWrong ? 1 + below(3) : (told ?? 1);
    if (input.op === "expire") return isWrong ? !told : told;
    if (input.op !== "cas") return undefined;
    const { swapped, value: instead } = told as { swapped: boolean; value: unknown };
    if (isWrong) return { swapped: !swapped };
    return random() < 0.5 ? { swapped } : { swapped, value: instead };
  }
}

const HISTORIES = isSoak() ? 10_000 : 2_500;

test.each([
  [HISTORIES, "values", PLAIN],
  [HISTORIES, "values and versions", VERSIONED],
  [HISTORIES / 4, "counters and deadlines", TIMED],
])("decides %i small histories of %s in the same way as a checker that tries every order", async (count, _, kinds) => {
  const verdicts = { ok: 0, illegal: 0, undecided: 0 };
  for (let seed = 0; seed < count; seed++) {
    const history = randomHistory(seed, kinds);
    if (!history.some(({ outcome }) => outcome === "ok")) continue;
    const result = await checkLinearizable(history, keyValueModel);
    const expected = isLinearizable(history) ? "ok" : "illegal";
    if (result.verdict !== expected)
      expect({ seed, history, verdict: result.verdict }).toEqual({ seed, verdict: expected });
    verdicts[result.verdict]++;
    if (result.verdict !== "illegal") continue;
    for (const { prefix, culprit, completed, isShortest } of result.violations) {
      const returned = prefix.filter(({ outcome }) => outcome === "ok");
      returned.sort((one, other) => (one.return ?? 0) - (other.return ?? 0));
      // Calls that had not returned by the end of the prefix may have happened or not. Without the last return it is
      // legal.
      const asOf = (count: number) =>
        prefix.map((call): Call => (returned.indexOf(call) < count ? call : { ...call, outcome: "unknown" }));
      expect(returned[completed - 1]).toBe(culprit);
      expect(
        [isShortest, isLinearizable(asOf(completed)), isLinearizable(asOf(completed - 1))],
        `seed ${seed}`,
      ).toEqual([true, false, true]);
    }
  }
  // Both verdicts are frequent.
  expect(verdicts.ok).toBeGreaterThan(count / 5);
  expect(verdicts.illegal).toBeGreaterThan(count / 5);
  expect(verdicts.undecided).toBe(0);
});
