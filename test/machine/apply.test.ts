import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { answerQuery, applyCommand, applyEncoded } from "../../src/machine/apply.ts";
import { pack } from "../../src/machine/codec/codec.ts";
import { acceptsEncoded } from "../../src/machine/offers.ts";
import { warnOfOverflows } from "../../src/machine/stack-overflow.ts";
import type { ApplyContext, StateMachine } from "../../src/machine/state-machine.ts";

const CONTEXT: ApplyContext = { index: 7, term: 3, time: 1_000 };

function machineOf(code: (input: unknown, context?: ApplyContext) => unknown): StateMachine {
  return { apply: code, query: (query) => code(query), snapshot: () => new Uint8Array(), restore: () => undefined };
}

function throwing(error: unknown): StateMachine {
  return machineOf(() => {
    throw error;
  });
}

test("a command's result is what apply returned, and apply saw the context", () => {
  const machine = machineOf((command, context) => ({ command, context }));
  expect(applyCommand(machine, "c", CONTEXT)).toEqual({
    result: { command: "c", context: CONTEXT },
    threw: undefined,
  });
  expect(answerQuery(machine, "q")).toEqual({ result: { command: "q", context: undefined }, threw: undefined });
});

class Refusal extends Error {
  override readonly name = "Refusal";
}

test.each<[string, unknown, unknown]>([
  ["a refusal", new Refusal("no funds"), { name: "Refusal", message: "no funds" }],
  [
    "no error at all",
    { code: 5 },
    { name: "Error", message: "{ code: 5 }", fields: new Uint8Array(pack({ code: 5 })) },
  ],
  ["undefined", undefined, { name: "Error", message: "undefined" }],
  ["a symbol", Symbol("s"), { name: "Error", message: "Symbol(s)" }],
  [
    "an error whose message cannot be read",
    Object.defineProperty(new Error("x"), "message", {
      get() {
        throw new Error("never");
      },
    }),
    { name: "Error", message: "an unreadable value was thrown" },
  ],
])("%s that is thrown is captured as plain data", (_, error, threw) => {
  expect(applyCommand(throwing(error), 1, CONTEXT)).toStrictEqual({ result: undefined, threw });
  expect(answerQuery(throwing(error), 1)).toStrictEqual({ result: undefined, threw });
});

test("a programming error in the machine is reported with the beginning of its stack", () => {
  const { threw } = applyCommand(throwing(new TypeError("x".repeat(20_000))), 1, CONTEXT);
  expect(threw?.message).toHaveLength(8_192);
  expect(threw?.stack).toHaveLength(8_192);
  expect(applyCommand(throwing(new RangeError("r")), 1, CONTEXT).threw?.stack).toContain("apply.test.ts");
});

describe("a stack overflow", () => {
  const recurse = (): number => recurse() + 1;

  function listen() {
    const messages: string[] = [];
    return { messages, onThrow: warnOfOverflows(({ message }) => messages.push(message)) };
  }

  test("is a warning with its entry, also in applyEncoded and as the cause of another error", () => {
    const { messages, onThrow } = listen();
    const wrapping = machineOf(() => {
      try {
        return recurse();
      } catch (cause) {
        throw new Error("cannot parse", { cause });
      }
    });
    expect(applyCommand(machineOf(recurse), 1, CONTEXT, onThrow).threw?.name).toBe("RangeError");
    applyEncoded({ applyEncoded: recurse }, new Uint8Array(), 0, 0, { ...CONTEXT, index: 8 }, onThrow);
    applyCommand(wrapping, 1, { ...CONTEXT, index: 9 }, onThrow);
    expect(messages.map((message) => /entry (\d+)/.exec(message)?.[1])).toEqual(["7", "8", "9"]);
  });

  test("is not mistaken for other errors", () => {
    const { messages, onThrow } = listen();
    const circular = new Error("circular");
    circular.cause = circular;
    for (const error of [new RangeError("too much"), new Error("call stack"), circular, undefined]) {
      applyCommand(throwing(error), 1, CONTEXT, onThrow);
    }
    expect(messages).toEqual([]);
  });

  test("is reported only ten times", () => {
    const { messages, onThrow } = listen();
    for (let index = 1; index <= 12; index++) applyCommand(machineOf(recurse), 1, { ...CONTEXT, index }, onThrow);
    expect(messages).toHaveLength(10);
  });
});

describe("a promise in place of a result", () => {
  const unhandled: unknown[] = [];
  const note = (reason: unknown) => unhandled.push(reason);
  beforeEach(() => {
    unhandled.length = 0;
    process.on("unhandledRejection", note);
  });
  afterEach(() => {
    process.off("unhandledRejection", note);
  });

  test.each(["apply", "query"] as const)(
    "is an error that says %s must be synchronous, and its rejection is never reported as unhandled",
    async (method) => {
      const machine = machineOf(() => Promise.reject(new Error("later")));
      const { threw } = method === "apply" ? applyCommand(machine, 1, CONTEXT) : answerQuery(machine, 1);
      expect(threw?.message).toBe(`${method} of the state machine returned a promise: it must be synchronous`);
      // Node reports unhandled rejections after the microtasks of a loop iteration.
      await new Promise((resolve) => setImmediate(resolve));
      expect(unhandled).toEqual([]);
    },
  );

  test("may be any object with a method `then`, even one that throws", async () => {
    const thenable = {
      // biome-ignore lint/suspicious/noThenProperty: the test needs it
      then() {
        throw new Error("from then");
      },
    };
    expect(
      applyCommand(
        machineOf(() => thenable),
        1,
        CONTEXT,
      ).threw?.message,
    ).toContain("returned a promise");
    await new Promise((resolve) => setImmediate(resolve));
    expect(unhandled).toEqual([]);
  });
});

describe("a machine that takes commands as bytes", () => {
  const BYTES = new Uint8Array([9, 1, 2, 9]);

  class Adder implements StateMachine<number, number, undefined, number> {
    sum = 0;
    apply(command: number): number {
      this.sum += command;
      return this.sum;
    }
    applyEncoded(bytes: Uint8Array, start: number, end: number): number | undefined {
      if (end - start !== 2) return undefined;
      if (bytes[start] === 0) throw new Refusal("nothing");
      return this.apply((bytes[start] ?? 0) + (bytes[start + 1] ?? 0));
    }
    query(): number {
      return this.sum;
    }
    snapshot(): Uint8Array {
      return new Uint8Array();
    }
    restore(): void {}
  }

  test("gets them as bytes, and returns undefined for a command that must be decoded", () => {
    const adder = new Adder();
    expect(applyEncoded(adder, BYTES, 1, 3, CONTEXT)).toEqual({ result: 3, threw: undefined });
    expect(applyEncoded(adder, BYTES, 0, 3, CONTEXT)).toBeUndefined();
    expect(adder.sum).toBe(3);
  });

  test("may throw the result, but must not return a promise, like apply", () => {
    const threw = { name: "Refusal", message: "nothing" };
    expect(applyEncoded(new Adder(), new Uint8Array(2), 0, 2, CONTEXT)).toEqual({ result: undefined, threw });
    const promising = { applyEncoded: () => Promise.resolve(1) };
    expect(applyEncoded(promising, BYTES, 0, 2, CONTEXT)?.threw?.message).toContain(
      "applyEncoded of the state machine returned a promise",
    );
  });

  test("gets no bytes if a subclass overrides apply and not applyEncoded", () => {
    class Same extends Adder {}
    class Doubler extends Adder {
      override apply(command: number): number {
        return super.apply(2 * command);
      }
    }
    class Both extends Doubler {
      override applyEncoded(): undefined {}
    }
    expect(acceptsEncoded(new Adder())).toBe(true);
    expect(acceptsEncoded(new Same())).toBe(true);
    expect(acceptsEncoded(new Doubler())).toBe(false);
    expect(acceptsEncoded(new Both())).toBe(true);
    expect(acceptsEncoded(Object.assign(new Adder(), { apply: () => 1 }))).toBe(false);
    expect(acceptsEncoded(Object.assign(new Adder(), { applyEncoded: undefined }))).toBe(false);
    expect(acceptsEncoded(machineOf(() => 1))).toBe(false);
  });
});
