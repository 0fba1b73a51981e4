import { type ChildProcess, fork } from "node:child_process";
import { EventEmitter } from "node:events";
import { PassThrough } from "node:stream";
import { expect, it, vi } from "vitest";
import { enclose } from "../../../src/base/system/own-messages.ts";
import { questionStore } from "../../../src/storage/inspection/question-store.ts";
import { readStore } from "../../../src/storage/inspection/read-store.ts";
import { EMPTY_REPORT } from "../../../src/storage/inspection/store-report.ts";
import { nextIteration } from "../../../src/timers.ts";

// A store that counts as damaged is replaced, so a failure of the process that reads it must not pass for damage.

vi.mock("node:child_process", async (original) => ({ ...(await original<object>()), fork: vi.fn() }));

const TASK = { path: "/missing/store", depth: "all" } as const;
const failure = (text: string) => ({ code: "ERR_STORAGE_FAILED", message: expect.stringContaining(text) });

/** The next process that is forked. It does nothing by itself. */
function nextChild(hasStarted = true) {
  const parts = { pid: hasStarted ? 1 : undefined, stderr: new PassThrough(), send() {}, kill() {} };
  const child = Object.assign(new EventEmitter(), parts);
  vi.mocked(fork).mockReturnValueOnce(child as unknown as ChildProcess);
  function die(signalCode: string, stderr = ""): void {
    child.stderr.emit("data", stderr);
    Object.assign(child, { exitCode: null, signalCode }).emit("close");
  }
  return { child, die };
}

it("a process that cannot be started is a failure, whether Node throws or emits that", async () => {
  vi.mocked(fork).mockImplementationOnce(() => {
    throw new Error("spawn ENOMEM");
  });
  await expect(readStore(TASK)).rejects.toMatchObject(failure("cannot be started: spawn ENOMEM"));
  const { child } = nextChild(false);
  const reading = readStore(TASK);
  child.emit("error", new Error("spawn EAGAIN"));
  await expect(reading).rejects.toMatchObject(failure("cannot be started: spawn EAGAIN"));
});

it("a crash counts as damage only if the process has turned to the store, and lacked no resources", async () => {
  function crash(hasBegun: boolean, stderr?: string) {
    const { child, die } = nextChild();
    const reading = readStore(TASK);
    if (hasBegun) child.emit("message", enclose({ kind: "begun" }));
    die("SIGSEGV", stderr);
    return reading;
  }
  expect((await crash(true)).problems).toEqual(["the store crashed the process that was reading it (SIGSEGV)"]);
  await expect(crash(false)).rejects.toMatchObject(failure("was terminated (SIGSEGV)"));
  await expect(crash(true, "Cannot allocate memory")).rejects.toMatchObject(failure("Cannot allocate memory"));
});

it("a question is rejected if the process has died since the last answer", async () => {
  const { child, die } = nextChild();
  const answerer = { module: "services/object/data/store-answerer", options: {} } as const;
  const questioned = questionStore(TASK.path, answerer, new AbortController().signal, async (ask) => {
    die("SIGKILL");
    await nextIteration();
    return ask("a question");
  });
  child.emit("message", enclose({ kind: "answer", answer: undefined }));
  await expect(questioned).rejects.toMatchObject(failure("was terminated (SIGKILL)"));
});

it("the messages of Node.js and of agents are not taken for the result", async () => {
  const { child, die } = nextChild();
  const reading = readStore(TASK);
  const foreign = [{ "watch:import": ["file:///a.js"] }, { kind: "done" }, { kind: "begun" }, "online", null, 0];
  for (const message of foreign) child.emit("message", message);
  child.emit("message", enclose({ kind: "done", report: EMPTY_REPORT }));
  die("SIGKILL");
  expect(await reading).toBe(EMPTY_REPORT);
});

it.each([null, "done", { kind: "finished" }, { kind: "done" }, { kind: "found", report: {} }])(
  "the answer %j is a failure of the process",
  async (nonsense) => {
    const { child, die } = nextChild();
    const reading = readStore(TASK);
    child.emit("message", enclose({ kind: "begun" }));
    child.emit("message", enclose(nonsense));
    die("SIGSEGV");
    await expect(reading).rejects.toMatchObject(failure("sent an invalid message"));
  },
);
