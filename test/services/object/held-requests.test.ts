import { AsyncLocalStorage } from "node:async_hooks";
import { expect, test } from "vitest";
import { HeldRequests } from "../../../src/services/object/serving/held-requests.ts";

test("held requests are sent once, in order, each in its caller's async context", () => {
  const storage = new AsyncLocalStorage<string>();
  const held = new HeldRequests();
  const sent: unknown[] = [];
  const request = {
    options: {},
    bytes: 0,
    send: () => sent.push(storage.getStore()),
    reject: expect.unreachable as never,
  };
  for (const caller of ["a", "b"]) storage.run(caller, () => held.add(request, 1_000));
  storage.run("opener", () => held.release());
  held.release();
  expect(sent).toEqual(["a", "b"]);
});
