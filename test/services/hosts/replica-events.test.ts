import { EventEmitter } from "node:events";
import { afterEach, expect, it, vi } from "vitest";
import { errorData } from "../../../src/base/errors/error-data.ts";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { Host } from "../../../src/services/hosts/host.ts";
import type { HostOptions } from "../../../src/services/hosts/options.ts";
import type { ReplicaEvent } from "../../../src/services/hosts/settings.ts";
import { raftError } from "../../actors/fixtures/cluster.ts";

/** Stands for the replica's thread. It answers no call. */
class Thread extends EventEmitter {
  readonly postMessage = vi.fn(() => this.tell({ kind: "stopped" }));
  readonly terminate = vi.fn(async () => this.emit("exit", 1));

  tell(notice: ReplicaEvent): void {
    this.emit("message", notice);
  }
}

let thread: Thread;
// vitest.config.ts puts this module in the place of src/cluster/threads/thread.ts.
vi.mock("../../built/thread.ts", () => ({ startRun: () => thread }));
vi.mock("../../../src/timers.ts", async (original) => ({
  ...(await original<object>()),
  setTimeout: (act: () => void, ms: number) => setTimeout(act, ms),
  clearTimeout: (timer: NodeJS.Timeout) => clearTimeout(timer),
}));

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

function start(options: Partial<HostOptions> = {}): Promise<Host> {
  thread = new Thread();
  const starting = Host.start({ etcd: { hosts: "127.0.0.1:2379", prefix: "test/" }, ...options });
  thread.tell({ kind: "up", hasMap: true, cluster: "cluster" });
  return starting;
}

it("a host that stops waits for as long as its last state makes progress", async () => {
  const host = await start();
  thread.postMessage.mockImplementation(() => {});
  vi.useFakeTimers();
  const stopped = host.stop();
  for (let part = 0; part < 3; part++) {
    await vi.advanceTimersByTimeAsync(59_000);
    thread.tell({ kind: "progress" });
  }
  expect(thread.terminate).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(60_000);
  await stopped;
});

it("a warning goes to the logger, or else to the process", async () => {
  const emitWarning = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  await using _logging = await start({ logger });
  thread.tell({ kind: "warning", message: "one" });
  await using _silent = await start();
  thread.tell({ kind: "warning", message: "two" });
  expect(logger.warn.mock.calls).toEqual([["one", {}]]);
  expect(emitWarning.mock.calls).toEqual([["two"]]);
});

it("a timeout blames etcd when no reason is known", async () => {
  await using host = await start();
  const { message } = await raftError(host.query("any", { timeoutMs: 10 }));
  expect(message).toBe("no answer within 10 ms: etcd has not answered");
});

it("the calls of a host that has failed permanently name the reason", async () => {
  await using host = await start();
  const session = host.session();
  const calls = () =>
    [
      host.propose({ op: "get", key: "k" }),
      host.query(1),
      session.propose({ op: "get", key: "k" }),
      session.query(1),
    ].map(raftError);
  const waiting = [...calls(), raftError(host.watch({ op: "size" }).next())];
  using emitWarning = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const error = new RaftError("ERR_MACHINE_MODULE", "its results differ");
  thread.tell({ kind: "failed", error: errorData(error, error.code) });
  await thread.terminate();
  for (const failed of await Promise.all([...waiting, ...calls()])) {
    expect(failed).toMatchObject({ code: "ERR_STOPPED", message: "the host has failed: its results differ" });
  }
  expect(emitWarning.mock.calls.map(([text]) => text)).toEqual([expect.stringContaining("its results differ")]);
});

it("a timeout blames a full etcd until it has space again", async () => {
  await using host = await start();
  const timeout = async () => (await raftError(host.query("any", { timeoutMs: 1 }))).message;
  thread.tell({
    kind: "full",
    error: errorData(new RaftError("ERR_STORAGE_FULL", "etcd is full"), "ERR_STORAGE_FULL"),
  });
  expect(await timeout()).toContain("etcd is full");
  thread.tell({ kind: "full", error: undefined });
  expect(await timeout()).toContain("etcd has not answered");
});

it("a host without restarts does not reload after etcd was restored", async () => {
  await using host = await start({ restart: false });
  const waiting = raftError(host.query(1));
  const error = new RaftError("ERR_STORAGE_LOST", "etcd was restored");
  thread.tell({ kind: "failed", error: errorData(error, error.code) });
  await thread.terminate();
  expect((await waiting).message).toBe("the host has failed: etcd was restored");
});

it("a first thread that needs the app's preloads is replaced, and the start goes on", async () => {
  const first = new Thread();
  thread = first;
  const starting = Host.start({ etcd: { hosts: "127.0.0.1:2379", prefix: "test/" } });
  thread = new Thread();
  first.tell({ kind: "needs-preloads" });
  await first.terminate();
  await expect.poll(() => thread.listenerCount("message")).toBeGreaterThan(0);
  thread.tell({ kind: "up", hasMap: true, cluster: "second" });
  await using host = await starting;
  expect(host.cluster).toBe("second");
});
