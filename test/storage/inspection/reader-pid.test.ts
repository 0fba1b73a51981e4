import { type ChildProcess, fork } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { LmdbStore, noGate } from "../../../src/storage/index.ts";
import { inspectStore } from "../../../src/storage/inspection/inspect-store.ts";
import { OPTIONS } from "../fixtures/options.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

vi.mock("node:child_process", async (original) => {
  const module = await original<typeof import("node:child_process")>();
  return { ...module, fork: vi.fn(module.fork) };
});

test("a store is not read by a process that has the pid of its writer in another container", async () => {
  const directory = temporaryFolder();
  onTestFinished(directory.remove);
  const path = join(directory.path, "a");
  await (await LmdbStore.open({ ...OPTIONS, path, durability: "process", gate: noGate })).close();
  const actual = await vi.importActual<typeof import("node:child_process")>("node:child_process");
  const events: string[] = [];
  let first: ChildProcess | undefined;
  vi.mocked(fork).mockImplementationOnce((...args: Parameters<typeof fork>) => {
    first = actual.fork(...args);
    first.on("message", ({ flotilla }: { flotilla: { kind: string } }) => events.push(flotilla.kind));
    writeFileSync(join(directory.path, "lock"), JSON.stringify({ pid: first.pid, thread: 0, token: "theirs" }));
    return first;
  });

  expect(await inspectStore(path)).toMatchObject({ problems: [], incarnation: 1 });
  // A process sends "found" before it opens the store. Whether it sends "alive" depends on its speed.
  expect(events.filter((kind) => kind !== "alive")).toEqual(["begun", "failed"]);
  await expect.poll(() => first?.signalCode).toBe("SIGKILL");
});
