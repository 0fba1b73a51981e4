import { expect, expectTypeOf, test } from "vitest";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { raftError } from "../../../actors/fixtures/cluster.ts";
import { Customer, KEPT, storeAndForget } from "./fixtures/customers.ts";

function recorder() {
  const lines: string[] = [];
  const add = (line: string) => void lines.push(line);
  return { lines, logger: { debug() {}, info: add, warn: add, error: add } };
}

test("in memory a purge resolves, keeps the state, and reports to the logger", async () => {
  const { lines, logger } = recorder();
  await using app = await openInMemory({ Customer }, { logger });
  await storeAndForget(app);
  await app.purge();
  expect(lines.at(-1)).toContain("purge: done");
  expect((await app.Customer.find("byAddress", { where: [KEPT] })).items).toHaveLength(1);
  await app.stop();
  expect(await raftError(app.purge())).toMatchObject({ code: "ERR_STOPPED" });
});

test.each([
  [{ timeoutMs: -1 }, "timeoutMs"],
  [{ onProgress: true }, "onProgress"],
  [{ signal: "stop" }, "signal"],
  ["17", "expected an object with"],
])("the options %o are refused", async (options, text) => {
  await using app = await openInMemory({ Customer });
  const error = await raftError(app.purge(options as never));
  expect(error).toMatchObject({ code: "ERR_INVALID_OPTION", message: expect.stringContaining(text) });
});

test("a purge ends with the error of onProgress, also of an async one", async () => {
  await using app = await openInMemory({ Customer });
  const error = new Error("no progress bar");
  const fail = () => {
    throw error;
  };
  await expect(app.purge({ onProgress: fail })).rejects.toBe(error);
  await expect(app.purge({ onProgress: async () => fail() })).rejects.toBe(error);
});

test("a class named purge hides the method, which the warning's advice reaches", async () => {
  const { lines, logger } = recorder();
  await using app = await openInMemory({ purge: Customer }, { logger });
  const visits = await app.purge.get("a").visit();
  expectTypeOf(visits).toEqualTypeOf<number>();
  expect(visits).toBe(1);
  expect(lines).toEqual([expect.stringContaining("Object.getPrototypeOf(app).purge.call(app")]);
  await Object.getPrototypeOf(app).purge.call(app);
});
