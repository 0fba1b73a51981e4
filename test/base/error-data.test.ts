import { once } from "node:events";
import { inspect } from "node:util";
import { Worker } from "node:worker_threads";
import { expect, it } from "vitest";
import { errorData, errorTagOf, fromErrorData, tagged } from "../../src/base/errors/error-data.ts";
import { RaftError } from "../../src/base/errors/errors.ts";
import { receiveThrown, sendThrown } from "../../src/services/object/runner/thrown.ts";

const refused = Object.assign(new TypeError("EACCES: permission denied, open '/a/journal'"), { code: "EACCES" });

/** An error after it was sent from one thread to another. */
function sent(error: unknown): RaftError {
  return fromErrorData(structuredClone(errorData(error, "ERR_STOPPED")));
}

it("an error that is sent to another thread keeps its causes, down to the system's code", () => {
  const failed = new RaftError("ERR_STORAGE_FAILED", "the store cannot be opened", { cause: refused });
  const error = sent(new RaftError("ERR_GIVEN_UP", "it died too often", { outcome: "not-applied", cause: failed }));
  expect(error).toBeInstanceOf(RaftError);
  expect(error).toMatchObject({ code: "ERR_GIVEN_UP", message: "it died too often", outcome: "not-applied" });
  expect(error.cause).toBeInstanceOf(RaftError);
  expect(error.cause).toMatchObject({ code: "ERR_STORAGE_FAILED", message: "the store cannot be opened" });
  expect((error.cause as RaftError).cause).toMatchObject({
    name: "TypeError",
    message: refused.message,
    code: "EACCES",
  });
});

it.each([
  ["an error without a code", new RangeError("no"), { name: "RangeError", message: "no" }],
  ["an error of the system", refused, { name: "TypeError", code: "EACCES" }],
  ["an error whose code cannot be sent", Object.assign(new Error("no"), { code: () => {} }), { message: "no" }],
  ["what is no error", "no", { name: "Error", message: "no" }],
])("%s becomes the cause of a RaftError", (_what, thrown, cause) => {
  const error = sent(thrown);
  expect(error).toMatchObject({ code: "ERR_STOPPED", outcome: "unknown", cause });
  expect(error.message).toBe((error.cause as Error).message);
});

it("an error without a cause stays without one", () => {
  expect(sent(new RaftError("ERR_PEER_DOWN", "it is down")).cause).toBeUndefined();
});

it("a tag survives threads and causes, and is not printed", () => {
  const refusal = tagged(new RaftError("ERR_MACHINE_MODULE", "no"), "needs-replay");
  const foreign = tagged(new Error("of another copy of flotilla"), "needs-import");
  const wrapped = (cause: unknown) => sent(new RaftError("ERR_STOPPED", "it has failed", { cause }));
  expect(errorTagOf(wrapped(sent(refusal)))).toBe("needs-replay");
  expect(errorTagOf(wrapped(wrapped(foreign)))).toBe("needs-import");
  expect(errorTagOf(sent(foreign))).toBe("needs-import");
  expect(errorTagOf(wrapped(refused))).toBeUndefined();
  expect(inspect(sent(refusal))).not.toContain("needs-replay");
});

it("a tag survives an uncaught error of a thread, and an error of a class's thread", async () => {
  const error = tagged(new RaftError("ERR_STORAGE_FAILED", "no"), "locks-lost");
  const properties = Object.getOwnPropertyDescriptors(error);
  const program = `throw Object.defineProperties(new Error(), require("node:worker_threads").workerData)`;
  const worker = new Worker(program, { eval: true, workerData: { ...properties, stack: { value: "" } } });
  const [uncaught] = await once(worker, "error");
  expect(errorTagOf(new RaftError("ERR_STOPPED", "p1 ended", { cause: uncaught }))).toBe("locks-lost");
  expect(errorTagOf(receiveThrown(structuredClone(sendThrown(error))))).toBe("locks-lost");
});
