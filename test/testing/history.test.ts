import { expect, test } from "vitest";
import { RaftError } from "../../src/base/errors.ts";
import { History } from "../../src/testing/history.ts";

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
  expect(history.operations[0]?.input === parts).toBe(false);
  expect(history.operations[0]?.input.map((part, at) => part === parts[at])).toEqual(parts.map(() => true));
});
