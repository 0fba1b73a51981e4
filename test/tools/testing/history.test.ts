import { inspect } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { History } from "../../../src/tools/testing/history.ts";
import { checkLinearizable } from "../../../src/tools/testing/linearizability/check.ts";
import { registerModel } from "../../../src/tools/testing/linearizability/register.ts";

/** A clock that starts at 1000 and advances by 10 each time it is read. */
function clock(): () => bigint {
  let time = 990n;
  return () => {
    time += 10n;
    return time;
  };
}

test("records calls with their outcomes, in times since the start of the history", async () => {
  const history = new History<string, number>(clock());
  const first = history.invoke(1, "a");
  const second = history.invoke("two", "b");
  history.complete(second, { outcome: "ok", output: 5 });
  history.complete(first, { outcome: "failed" });
  history.invoke(1, "c");
  expect([...history]).toEqual([
    { client: 1, input: "a", call: 10, return: 40, outcome: "failed" },
    { client: "two", input: "b", output: 5, call: 20, return: 30, outcome: "ok" },
    { client: 1, input: "c", call: 50, outcome: "unknown" },
  ]);
});

test.each([
  [new RaftError("ERR_NOT_LEADER", "no"), "failed"],
  [new RaftError("ERR_UNKNOWN_OUTCOME", "who knows", { outcome: "unknown" }), "unknown"],
  [new RaftError("ERR_MACHINE_THREW", "it threw", { outcome: "applied" }), "unknown"],
  [new Error("of somebody else"), "unknown"],
])("records a call that rejects with %s as %3$s", async (error, outcome) => {
  const history = new History<string, number>(clock());
  await expect(history.record(1, "a", () => Promise.reject(error))).rejects.toBe(error);
  expect(await history.record(1, "b", async () => 7)).toBe(7);
  expect(history.operations).toEqual([
    { client: 1, input: "a", call: 10, return: 20, outcome },
    { client: 1, input: "b", output: 7, call: 30, return: 40, outcome: "ok" },
  ]);
});

test("accepts one call per client at a time, and completes each once", () => {
  const history = new History<string, number>();
  const invocation = history.invoke(1, "a");
  expect(() => history.invoke(1, "b")).toThrow("client 1 begins a call before its previous one is completed");
  history.complete(invocation, { outcome: "unknown" });
  expect(() => history.complete(invocation, { outcome: "ok", output: 1 })).toThrow(
    expect.objectContaining({ code: "ERR_INVALID_HISTORY" }),
  );
  history.invoke(1, "b");
});

class Cart {
  items = ["bolt"];
}

test("records values as they were at the time, with their classes and cycles", async () => {
  const make = () => {
    const value = {
      list: [{ n: 1 }],
      frozen: Object.freeze([{ n: 1 }] as const),
      bytes: Buffer.from("ab"),
      map: new Map([["k", [1]]]),
      set: new Set([1]),
      date: new Date(5),
      cart: new Cart(),
    };
    return Object.assign(value, { self: value });
  };
  const history = new History<unknown, unknown>();
  const value = make();
  expect(await history.record(1, value, async () => value)).toBe(value);
  value.list.push({ n: 2 });
  Object.assign(value.frozen[0], { n: 2 });
  value.bytes.fill(0);
  value.map.get("k")?.push(2);
  value.set.clear();
  value.date.setTime(6);
  value.cart.items.push("nut");
  expect(history.operations[0]?.input).toStrictEqual(make());
  expect(history.operations[0]?.output).toStrictEqual(make());
});

test("records by reference what it cannot copy", () => {
  class Secret {
    readonly #value = 1;
    get value() {
      return this.#value;
    }
  }
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  const parts = [() => 1, Symbol("s"), new Secret(), new WeakMap(), Promise.resolve(), new URL("a:b"), proxy];
  const history = new History<unknown[], unknown>();
  history.invoke(1, parts);
  const recorded = parts.splice(0);
  expect(history.operations[0]?.input.map((part, at) => part === recorded[at])).toEqual(recorded.map(() => true));
});

/** An operation with this input. */
function recorded<Value>(value: Value, history = new History<Value, unknown>()) {
  history.complete(history.invoke(1, value), { outcome: "ok" });
  return history.operations.at(-1) as { readonly input: Value };
}

test.each([(value: object) => value, Object.freeze])("copies an instance however it sets its fields (%#)", (finish) => {
  class Profile {
    visits = 0;
    constructor(fields: object) {
      Object.assign(this, fields);
    }
    toString() {
      return JSON.stringify(this);
    }
    *[Symbol.iterator]() {
      yield this.visits;
    }
  }
  const profile = new Profile({ visits: 1 });
  const operation = recorded(profile);
  finish(Object.assign(profile, { visits: 2, name: "a" }));
  expect(operation.input).toStrictEqual(new Profile({ visits: 1 }));
  expect([`${operation.input}`, ...operation.input]).toEqual(['{"visits":1}', 1]);
  expect(`${profile}`).toBe('{"visits":2,"name":"a"}');
  expect(inspect(operation)).toContain("input: Profile { visits: 1 }");
});

test("gives the original while it is unchanged, and then one copy to all operations", () => {
  const job = { id: 1, tags: new Set([Buffer.from("a"), new Date(1)]) };
  const jobs = [job];
  const history = new History<(typeof job)[], unknown>();
  const first = recorded(jobs, history);
  const second = recorded([job], history);
  expect(first.input).toBe(jobs);
  jobs.pop();
  expect(first.input[0]).toBe(job);
  job.id = 2;
  expect(first.input[0]?.id).toBe(1);
  expect(first.input[0]).toBe(second.input[0]);
  expect(first.input[0]?.tags).toBe(job.tags);
  expect(recorded([job], history).input[0]).toBe(job);
});

test("a copy's methods read private state together with the recorded fields", () => {
  const fees = new WeakMap<object, number>();
  class Item {
    readonly #price = 5;
    count = 2;
    get total() {
      return this.#price * this.count;
    }
  }
  class Order extends Item {
    plus(tip: number) {
      return this.total + (fees.get(this) ?? 0) + tip;
    }
  }
  const order = new Order();
  fees.set(order, 100);
  const operation = recorded(order);
  order.count = 3;
  expect([operation.input.count, operation.input.total, operation.input.plus(1)]).toEqual([2, 10, 111]);
  expect(order.total).toBe(15);
});

test("the checker advises a stateKey only where one helps", async () => {
  const history = new History<{ op: "write"; value: unknown }, unknown>();
  recorded({ op: "write", value: [new Cart()] }, history);
  await expect(checkLinearizable(history, registerModel)).rejects.toThrow("got a Cart; record it as plain data");
  const model = { name: "last", init: (): unknown => 0, step: (_: unknown, input: unknown) => input };
  await expect(checkLinearizable(history, model)).rejects.toThrow("got a Cart; give the model a stateKey");
  expect((await checkLinearizable(history, { ...model, stateKey: JSON.stringify })).verdict).toBe("ok");
});

test("a model that reads a changed instance's private field from outside is refused", async () => {
  class Money {
    readonly #cents = 5;
    note = "";
    equals(other: Money) {
      return this.#cents === other.#cents;
    }
  }
  const history = new History<{ money: Money }, unknown>();
  recorded({ money: new Money() }, history).input.money.note = "paid";
  const step = (state: number, { money }: { money: Money }) => (new Money().equals(money) ? state : undefined);
  await expect(checkLinearizable(history, { name: "five", init: () => 0, step })).rejects.toMatchObject({
    code: "ERR_INVALID_HISTORY",
    message: expect.stringContaining("Record plain data"),
  });
});

test("an illegal verdict has a warning exactly if the model saw the copy of an instance", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  for (const [job, warnings] of [
    [{}, 0],
    [new Cart(), 1],
  ] as const) {
    const history = new History<object[], unknown>();
    recorded([job], history);
    Object.assign(job, { isDone: true });
    const step = (state: number, [input]: object[]) => (input === job ? state : undefined);
    expect((await checkLinearizable(history, { name: "same", init: () => 0, step })).verdict).toBe("illegal");
    expect(warn).toHaveBeenCalledTimes(warnings);
  }
});

test("an assignment replaces an operation's input or output, while an edit inside one is ignored", () => {
  const history = new History<object, object>();
  const invocation = history.invoke(1, { body: 1 });
  Object.assign(history.operations[0] ?? {}, { input: { body: 2 } });
  history.complete(invocation, { outcome: "ok", output: { body: 3 } });
  history.complete(history.invoke(1, { body: 4 }), { outcome: "ok", output: { body: 5 } });
  const [first = {}, second] = history.operations;
  Object.assign(first, { output: { body: 0 } });
  Object.assign(first, { output: { body: 6 } });
  Object.assign(second ?? {}, { input: undefined });
  Object.assign(second?.output ?? {}, { body: 7 });
  expect([...history].map((operation) => ({ ...operation }))).toMatchObject([
    { input: { body: 2 }, output: { body: 6 } },
    { input: undefined, output: { body: 5 } },
  ]);
});
