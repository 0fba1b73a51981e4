import { EventEmitter } from "node:events";
import { PassThrough } from "node:stream";
import { expect, test, vi } from "vitest";
import { enclose } from "../../src/base/system/own-messages.ts";
import { readStore } from "../../src/storage/inspection/read-store.ts";
import { imitate } from "./fixtures/imitation.ts";

const fork = vi.hoisted(() => vi.fn());
vi.mock("node:child_process", () => ({ fork }));

/** Reads a store in a process that begins, and then ends with this exit code and no signal. */
function readUntil(exitCode: number, printed = "") {
  const stderr = new PassThrough();
  const child = Object.assign(new EventEmitter(), { pid: 1, exitCode, signalCode: null, stderr, kill() {}, send });
  function send() {
    child.emit("message", enclose({ kind: "begun" }));
    stderr.on("end", () => child.emit("close")).end(printed);
  }
  fork.mockReturnValue(child);
  return readStore({ path: "store", depth: "all" });
}

const BLAMED = { problems: [expect.stringContaining("the store crashed the process")] };

test.each([1, 0xffff_ffff, 0xc000_013a])(
  "on Windows, a reader killed with code %d does not blame the store",
  async (code) => {
    await imitate("win32");
    await expect(readUntil(code)).rejects.toThrow("was terminated");
  },
);

test("on Windows, an access violation or an uncaught error blames the store", async () => {
  await imitate("win32");
  expect(await readUntil(0xc000_0005)).toMatchObject(BLAMED);
  expect(await readUntil(1, "RangeError: out of bounds\n")).toMatchObject(BLAMED);
});

test("on Linux, a failure without a signal blames the store, and a clean exit does not", async () => {
  await imitate("linux");
  await expect(readUntil(0)).rejects.toThrow("exited without a result");
  expect(await readUntil(1)).toMatchObject(BLAMED);
});
