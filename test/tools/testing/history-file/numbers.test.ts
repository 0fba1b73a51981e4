import { describe, expect, test } from "vitest";
import { formatHistory, parseHistory } from "../../../../src/tools/testing/history-lines.ts";
import { toJsonText } from "../../../../src/tools/testing/json-text.ts";
import { checkLinearizable } from "../../../../src/tools/testing/linearizability/check.ts";
import { explain } from "../../../../src/tools/testing/linearizability/explain.ts";
import { keyValueModel } from "../../../../src/tools/testing/linearizability/key-value.ts";
import { drawHistory } from "../../../../src/tools/testing/linearizability/picture.ts";

const BIG = "1755000000000000001";
const NEXT = "1755000000000000002";

/** A history in JSON that puts one value and reads the other. */
function json(put: string, read: string): string {
  return (
    `{"client":1,"op":"put","key":"k","value":${put},"call":1,"return":2}\n` +
    `{"client":2,"op":"get","key":"k","output":${read},"call":3,"return":4}\n`
  );
}

/** The same in EDN. */
function edn(put: string, read: string): string {
  return (
    `{:process 1 :type :invoke :f :write :value ${put}} {:process 1 :type :ok :f :write :value ${put}}\n` +
    `{:process 2 :type :invoke :f :read :value nil} {:process 2 :type :ok :f :read :value ${read}}\n`
  );
}

async function verdict(text: string): Promise<string> {
  return (await checkLinearizable(parseHistory(text), keyValueModel)).verdict;
}

describe("values of JSON", () => {
  test.each([
    [BIG, BIG],
    ["5", "5.0"],
    ["1000", "1e3"],
    ["0", "-0"],
    ["1755000000000000001.0", BIG],
    ["1.755000000000000001E18", BIG],
    ["17550000000000000010e-1", BIG],
    ["[9007199254740993]", "[9007199254740993]"],
    ["0.1", "1e-1"],
  ])("%s is %s", async (one, other) => {
    expect(await verdict(json(one, other))).toBe("ok");
  });

  test.each([
    [BIG, NEXT],
    ["9007199254740992", "9007199254740993"],
    ["-9007199254740992", "-9007199254740993"],
    [`{"a":[${BIG}]}`, `{"a":[${NEXT}]}`],
    [`${"9".repeat(400)}8`, `${"9".repeat(400)}9`],
    ["1e22", "10000000000000000000001"],
    [BIG, `"${BIG}"`],
    ["5", '"5"'],
  ])("%s is not %s", async (one, other) => {
    expect(await verdict(json(one, other))).toBe("illegal");
  });
});

describe("values of EDN", () => {
  test.each([
    [BIG, BIG],
    ["5", "5N"],
    ["5", "+5"],
    ["0x10", "16"],
    ["5.0", "5.00"],
    ["5.0", "0.5E1"],
    ["0.0", "-0.0"],
    ["1.5M", "1.50M"],
    ["1/3", "1/3"],
    [":a", ":a"],
    ["[1 (2)]", "(1 [2])"],
    ["#{1 2 3}", "#{3 2 1}"],
    ["{:a 1, :b #{}}", "{:b #{} :a 1}"],
    ['#inst "2024-01-01T00:00:00.000-00:00"', '#inst "2024-01-01T00:00:00.000-00:00"'],
    ['"a\\u00e9\\n"', '"aé\n"'],
    ["##Inf", "##Inf"],
  ])("%s is %s", async (one, other) => {
    expect(await verdict(edn(one, other))).toBe("ok");
  });

  test.each([
    [BIG, NEXT],
    [`${BIG}N`, `${NEXT}N`],
    ["5", "5.0"],
    ["5", "5M"],
    ["5.0", "5M"],
    ["1/2", "0.5"],
    ["1/2", "1/3"],
    [":a", '"a"'],
    [":a", "a"],
    [":a", '":a"'],
    ["\\a", '"a"'],
    ["[1 2]", "#{1 2}"],
    ["{:a 1}", '{"a" 1}'],
    ["#a 1", "#b 1"],
    ["nil", "false"],
  ])("%s is not %s", async (one, other) => {
    expect(await verdict(edn(one, other))).toBe("illegal");
  });
});

test("all reports show large numbers with all their digits", async () => {
  const history = parseHistory(json(BIG, NEXT));
  expect(formatHistory(history)).toContain(`"value":${BIG},`);
  expect(parseHistory(formatHistory(history))).toEqual(history);

  const result = await checkLinearizable(history, keyValueModel);
  if (result.verdict !== "illegal") throw new Error(`expected illegal, got ${result.verdict}`);
  const [violation] = result.violations;
  if (violation === undefined) throw new Error("there is no violation");
  for (const told of [explain(violation, keyValueModel), drawHistory([violation], keyValueModel), toJsonText(result)]) {
    expect(told).toContain(BIG);
    expect(told).toContain(NEXT);
  }
  expect(toJsonText(result)).toContain(`"output":${NEXT},`);
});

describe("times, clients and versions", () => {
  const call = (fields: string) => `{"op":"get","key":"k","output":null,${fields}}\n`;

  test("times of 64 bits that differ by a nanosecond are distinct", async () => {
    const put = (end: string) => `{"client":1,"op":"put","key":"k","value":1,"call":${BIG},"return":${end}}\n`;
    const stale = call(`"client":2,"call":${NEXT},"return":1755000000000000009`);
    expect(await verdict(put(BIG) + stale)).toBe("illegal");
    expect(await verdict(put(NEXT) + stale)).toBe("ok");
    expect(await verdict(put(`"${BIG}"`) + stale)).toBe("illegal");
  });

  test("times keep the digits in which they differ", () => {
    const [first, second] = parseHistory(
      call('"client":1,"call":1755000123456789012,"return":1755000123456789013') +
        call('"client":2,"call":1756000000000000000'),
    );
    expect(first).toMatchObject({ call: 123456789012, return: 123456789013 });
    expect(second).toMatchObject({ call: 1_000_000_000_000_000 });
  });

  test("times that are too far apart are refused", () => {
    expect(() => parseHistory(call('"client":1,"call":0') + call(`"client":2,"call":${BIG}`))).toThrow(
      `line 2: the time ${BIG} is at least 2^53 ns (104 days) after the earliest time, 0`,
    );
  });

  test("clients with ids of 64 bits are distinct", () => {
    const history = parseHistory(
      call(`"client":${BIG},"call":1,"return":5`) + call(`"client":${NEXT},"call":2,"return":3`),
    );
    expect(history.map(({ client }) => client)).toEqual([BIG, NEXT]);
  });

  test("a version beyond 2^53 is refused", () => {
    expect(() => parseHistory(call(`"client":1,"version":${BIG},"call":1,"return":2`))).toThrow(
      `line 1: version: expected a whole number, 0 for an absent key, got ${BIG}n`,
    );
  });
});
