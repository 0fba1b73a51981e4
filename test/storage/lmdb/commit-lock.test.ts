import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import { CommitLock, slotFile, withoutCommits } from "../../../src/storage/lmdb/commit-lock.ts";
import { holderHere } from "../../../src/storage/lock/holder.ts";
import { openLivenessSocket } from "../../../src/storage/lock/liveness-socket.ts";
import type { ContenderData } from "../fixtures/lock-contender.ts";
import { temporaryFolder } from "../fixtures/stores.ts";
import { startThread } from "../fixtures/thread.ts";

function folder(): string {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  return path;
}

function writer(path: string): CommitLock {
  const turns = new CommitLock(path);
  onTestFinished(() => turns.close());
  return turns;
}

/** Writes a value as another process would. */
function say(path: string, place: number, value: number): void {
  const descriptor = openSync(slotFile(path), "r+");
  writeSync(descriptor, Float64Array.of(value), 0, 8, 8 * place);
  closeSync(descriptor);
}

/** Starts a thread that takes the lock, and resolves while it holds it. */
async function another(role: ContenderData["role"], path: string): Promise<Int32Array> {
  const word = new Int32Array(new SharedArrayBuffer(4));
  const thread = startThread("lock-contender", { path, role, ms: 200, word } satisfies ContenderData);
  const ended = once(thread, "exit");
  onTestFinished(async () => {
    expect(await ended).toEqual([0]);
  });
  while (Atomics.load(word, 0) === 0) await new Promise((resolve) => setTimeout(resolve, 1));
  return word;
}

it("a commit waits while another thread opens the store", async () => {
  const path = folder();
  const turns = writer(path);
  const word = await another("opens", path);
  expect(Atomics.load(word, 0)).toBe(1);
  expect(turns.run(() => Atomics.load(word, 0))).toBe(2);
});

it("opening the store waits for a commit", async () => {
  const path = folder();
  writer(path);
  const word = await another("commits", path);
  expect(Atomics.load(word, 0)).toBe(1);
  expect(await withoutCommits(path, () => Atomics.load(word, 0))).toBe(2);
});

it("opening the store does not wait for a process that was killed during a commit", async () => {
  const path = folder();
  writer(path);
  const { pid } = spawnSync(process.execPath, ["--version"]);
  say(path, 0, pid);
  expect(await withoutCommits(path, () => "opened")).toBe("opened");
});

describe("if another container owns the directory, where process ids have another meaning", () => {
  /** @returns a store in which a process commits whose id does not exist in this container. */
  function held(): { directory: string; path: string } {
    const directory = folder();
    const path = join(directory, "p1");
    mkdirSync(path);
    writer(path);
    const { pid } = spawnSync(process.execPath, ["--version"]);
    say(path, 0, pid);
    const holder = holderHere(directory, { token: "theirs", owner: "theirs", door: "door" });
    writeFileSync(join(directory, "lock"), JSON.stringify({ ...holder, pid, pidNamespace: "theirs" }));
    return { directory, path };
  }

  it("opening the store waits for the owner's commit", async () => {
    const { directory, path } = held();
    const door = openLivenessSocket(directory, "door");
    let isOpen = false;
    const opened = withoutCommits(path, () => {
      isOpen = true;
    });
    for (let time = 0; time < 100; time++) await delay(1);
    expect(isOpen).toBe(false);
    say(path, 0, 0);
    await opened;
    door?.close();
  });

  it("opening the store does not wait if the owner was killed", async () => {
    const { directory, path } = held();
    // The dead owner no longer listens on the socket.
    writeFileSync(join(directory, "door"), "");
    expect(await withoutCommits(path, () => "opened")).toBe("opened");
  });
});

it("a commit waits only briefly for a process that was killed while it opened the store", () => {
  const path = folder();
  const until = Date.now() + 200;
  const turns = writer(path);
  say(path, 10, until);
  expect(turns.run(() => Date.now())).toBeGreaterThanOrEqual(until);
  // This time stamp was written while the clock was wrong.
  say(path, 10, Date.now() + 3_600_000);
  expect(turns.run(() => "committed")).toBe("committed");
});

it("opening a store that was never written creates no file", async () => {
  const path = folder();
  expect(await withoutCommits(path, () => "opened")).toBe("opened");
  expect(existsSync(slotFile(path))).toBe(false);
});

it("the lock is released even if its function throws", async () => {
  const path = folder();
  const turns = writer(path);
  const fail = () => {
    throw new Error("no");
  };
  expect(() => turns.run(fail)).toThrow("no");
  await expect(withoutCommits(path, fail)).rejects.toThrow("no");
  expect(readFileSync(slotFile(path)).every((byte) => byte === 0)).toBe(true);
});
