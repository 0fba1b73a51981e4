import { describe, expect, it } from "vitest";
import type { Operation } from "../../../../src/tools/testing/history.ts";
import { checkLinearizable } from "../../../../src/tools/testing/linearizability/check.ts";
import { counterModel } from "../../../../src/tools/testing/linearizability/counter.ts";
import { keyValueModel } from "../../../../src/tools/testing/linearizability/key-value.ts";
import type { Model } from "../../../../src/tools/testing/linearizability/model.ts";
import { registerModel } from "../../../../src/tools/testing/linearizability/register.ts";

type AnyModel = Model<unknown, unknown, unknown>;
const [keyValue, register, counter] = [keyValueModel, registerModel, counterModel] as [AnyModel, AnyModel, AnyModel];

/** Calls of one client, as inputs and outputs. */
function sequence(...calls: [unknown, unknown][]): Operation<unknown, unknown>[] {
  return calls.map(([input, output], at) => ({
    client: 1,
    input,
    output,
    call: 2 * at,
    return: 2 * at + 1,
    outcome: "ok",
  }));
}

async function verdict(history: Operation<unknown, unknown>[], model: AnyModel): Promise<string> {
  return (await checkLinearizable(history, model)).verdict;
}

describe("a derived model", () => {
  it.each([
    [keyValue, { op: "put", key: "k", value: 1 }],
    [register, { op: "write", value: 1 }],
  ])("is checked with its own step, case %#", async (base, input) => {
    const step: AnyModel["step"] = (state, input, output) =>
      output === "bad" ? undefined : base.step(state, input, output);
    expect(await verdict(sequence([input, "good"]), { ...base, step })).toBe("ok");
    expect(await verdict(sequence([input, "bad"]), { ...base, step })).toBe("illegal");
  });

  it("is checked with its own initial state", async () => {
    const model = { ...keyValue, init: () => ({ value: "v", version: 1 }) };
    expect(await verdict(sequence([{ op: "get", key: "k" }, "v"]), model)).toBe("ok");
  });

  it.each([keyValue, register, counter])("keeps state that the key of $name omits", async (base) => {
    const model: Model<{ calls: number }, unknown, unknown> = {
      ...(base as Model<never, unknown, unknown>),
      init: () => ({ calls: 0 }),
      step: ({ calls }, _, output) => (output === calls ? { calls: calls + 1 } : undefined),
    };
    expect(await verdict(sequence([{}, 0], [{}, 1]), model)).toBe("ok");
    expect(await verdict(sequence([{}, 0], [{}, 0]), model)).toBe("illegal");
  });
});

describe.each(["ok", "failed", "unknown"] as const)("an operation of outcome %s", (outcome) => {
  const derived: AnyModel = { ...keyValue, name: "derived", step: (...all) => keyValue.step(...all) };

  it.each([keyValue, register, counter, derived])("is refused if $name lacks it", async (model) => {
    const history = [{ client: 1, input: { op: "txn" }, call: 0, return: 1, outcome }];
    const refusal = { name: "RaftError", code: "ERR_INVALID_HISTORY", message: expect.stringContaining("txn") };
    await expect(verdict(history, model)).rejects.toMatchObject(refusal);
  });
});

describe("a model whose step returns its input", () => {
  const verdictOf = (initial: unknown, next: unknown) =>
    verdict(sequence([{ next }, 0]), { name: "mine", init: () => initial, step: (_, input) => Object(input).next });

  it.each([
    [0, null],
    [0, false],
    [null, false],
    [false, null],
    [0, [false, 0]],
    [0, Promise.resolve(1)],
  ])("is refused if it goes from %o to %o", async (initial, next) => {
    const refusal = { code: "ERR_INVALID_OPTION", message: expect.stringContaining("the model 'mine' returned") };
    await expect(verdictOf(initial, next)).rejects.toMatchObject(refusal);
  });

  it.each([
    [null, null],
    [true, false],
    [[], [false, true]],
    [{ value: 0 }, { value: null }],
  ])("may go from %o to %o", async (initial, next) => {
    expect(await verdictOf(initial, next)).toBe("ok");
  });
});

it.each([[[]], [["failed", "unknown"]]] as const)("a history with the outcomes %j has no verdict", async (outcomes) => {
  const history = outcomes.map((outcome, client) => ({ client, input: { op: "get" }, call: 0, return: 1, outcome }));
  const refusal = { code: "ERR_INVALID_HISTORY", message: expect.stringContaining("nothing to check") };
  await expect(verdict(history, counter)).rejects.toMatchObject(refusal);
});
