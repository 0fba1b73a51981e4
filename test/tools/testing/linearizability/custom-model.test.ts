import { describe, expect, it, onTestFinished, vi } from "vitest";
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

it.each([
  { initial: 0, states: [null], warnings: 1 },
  { initial: 0, states: [1, false], warnings: 1 },
  { initial: 0, states: [1], warnings: 0 },
  { initial: null, states: [false], warnings: 0 },
  { initial: false, states: [null], warnings: 0 },
  { initial: 0, states: [null, undefined], warnings: 0 },
])("warns $warnings times of a model that goes from $initial to $states", async ({ initial, states, warnings }) => {
  const emitWarning = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => emitWarning.mockRestore());
  const model: AnyModel = { name: "mine", init: () => initial, step: (_, input) => input };
  const history = sequence(...states.map((state): [unknown, unknown] => [state, 0]));
  for (const _ of [1, 2]) expect(await verdict(history, model)).toBe(states.at(-1) === undefined ? "illegal" : "ok");
  expect(emitWarning).toHaveBeenCalledTimes(warnings);
});
