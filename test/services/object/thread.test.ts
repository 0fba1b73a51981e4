import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { type Replicated, replicate } from "../../../src/index.ts";
import type Threaded from "./fixtures/threaded.ts";
import { Money } from "./fixtures/threaded.ts";

const logger = { debug() {}, info() {}, warn: vi.fn(), error() {} };
let thing: Replicated<typeof Threaded>;
beforeAll(async () => {
  // Only the TypeScript source of this module exists.
  const module = new URL("./fixtures/threaded.js", import.meta.url);
  thing = await replicate<typeof Threaded>(module, { peers: 1, stuckMs: 2_000, logger });
});
afterAll(() => thing.stop());

test.each([
  ["hang", "ERR_MACHINE_STUCK", "end(): the object's thread was terminated: its code did not return within stuckMs"],
  ["exit", "ERR_MACHINE_THREW", "end(): the object's thread exited with code 3"],
] as const)("a call that ends its thread fails alone: %s", async (how, code, message) => {
  const { object } = thing;
  const before = await object.count();
  expect(await Promise.allSettled([object.count(), object.end(how), object.count()])).toMatchObject([
    { value: before + 1 },
    { reason: { code, outcome: "not-applied", message: expect.stringContaining(message) } },
    { value: before + 2 },
  ]);
});

test("a change from a later callback is reported, and is not kept", async () => {
  const before = await thing.object.count();
  await thing.object.later();
  expect(await thing.object.count()).toBe(before + 1);
  expect(logger.warn).toHaveBeenCalledWith(
    expect.stringContaining("changed after its method had returned"),
    expect.anything(),
  );
});

test("the clock stands still during a call, at the real time", async () => {
  const began = Date.now();
  const [before = [], after] = await thing.object.clocks();
  expect(after).toEqual(before);
  expect(before[0]).toBeGreaterThanOrEqual(began);
  expect(before[0]).toBeLessThanOrEqual(Date.now());
});

test("each call has an async context of its own", async () => {
  const seen = await Promise.all(["ada", "bob", "eve"].map((name) => thing.object.logIn(name)));
  expect(seen).toEqual([undefined, undefined, undefined]);
});

test("instances of listed classes are arguments and results", async () => {
  const doubled = await thing.object.double(new Money(2));
  expect([doubled.constructor.name, doubled.cents]).toEqual(["Money", 4]);
});

test("errors arrive with their names, stacks, causes and data", async () => {
  const thrown = (how: Parameters<Threaded["fail"]>[0]) => thing.object.fail(how).catch((error) => error);
  expect(await thrown("zod")).toMatchObject({ name: "ZodError", issues: [{ path: ["title"] }] });
  expect(await thrown("dom")).toMatchObject({ name: "InvalidCharacterError", code: 5 });
  expect(await thrown("text")).toBe("text");
  const error = await thrown("nested");
  expect(error).toBeInstanceOf(RangeError);
  expect(error.stack).toMatch(/^RangeError: outer\n.*Threaded.fail/);
  expect(error.self).toBe(error);
  expect(error.data).toEqual(new Map([[1, [2n]]]));
  expect(error.cause).toMatchObject({ name: "AggregateError", message: "all" });
  expect(error.cause.errors[0]).toBeInstanceOf(TypeError);
});

test("the run time and the errors of a call in the thread are known", async () => {
  await thing.object.count();
  await expect(thing.object.end("exit")).rejects.toThrow("exited");
  expect((await thing.recentCalls("count")).ran?.p50Ms).toBeGreaterThan(0);
  expect((await thing.recentCalls("end")).errors).toContainEqual(
    expect.objectContaining({ isFault: true, text: expect.stringContaining("exited with code 3") }),
  );
});
