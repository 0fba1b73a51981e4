import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { threadId, type Worker } from "node:worker_threads";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { type DirectoryLock, lockDirectory } from "../../../src/storage/lock/directory-lock.ts";
import { holderHere } from "../../../src/storage/lock/holder.ts";
import { Contender, startThread } from "../../actors/fixtures/start-contender.ts";
import { CONTAINER, HERE, whyNoSurroundings } from "../../fixtures/surroundings.ts";
import { suspend } from "../../fixtures/suspend.ts";

const hasProc = existsSync("/proc/self/stat");
const IN_USE = "ERR_DIRECTORY_IN_USE";

let directory: string;
const children: ChildProcess[] = [];
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), "flotilla-lock-"));
});
afterEach(async () => {
  for (const child of children.splice(0)) {
    if (child.exitCode !== null || child.signalCode !== null) continue;
    child.kill("SIGKILL");
    await once(child, "exit");
  }
  await rm(directory, { recursive: true, force: true });
});

/** The content of a lock that process `pid` would hold, as `/proc` describes it. */
async function holderOf(pid: number): Promise<Record<string, unknown>> {
  const stat = await readFile(`/proc/${pid}/stat`, "utf8");
  const bootId = (await readFile("/proc/sys/kernel/random/boot_id", "utf8")).trim();
  const processStart = stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19];
  return { pid, processStart, bootId, thread: 0, token: `of-${pid}` };
}

async function untilStatHas(pid: number, text: string): Promise<void> {
  let stat = "";
  while (!stat.includes(text)) stat = await readFile(`/proc/${pid}/stat`, "utf8");
}

async function deadProcess(): Promise<number> {
  const child = spawn(process.execPath, ["-e", ""]);
  await once(child, "exit");
  return child.pid ?? 0;
}

async function writeLock(holder: Record<string, unknown>, name = "lock"): Promise<void> {
  await writeFile(join(directory, name), JSON.stringify(holder));
}

async function expectTakeover(): Promise<void> {
  const lock = await lockDirectory(directory);
  expect(JSON.parse(await readFile(join(directory, "lock"), "utf8"))).toMatchObject({ pid: process.pid });
  await lock.release();
  expect(await readdir(directory)).toEqual([]);
}

async function expectRefusal(pid: number): Promise<void> {
  const before = await readdir(directory);
  await expect(lockDirectory(directory)).rejects.toMatchObject({
    code: IN_USE,
    message: expect.stringContaining(`in use by process ${pid}`),
  });
  expect(await readdir(directory)).toEqual(before);
}

describe("the lock of a directory", () => {
  test("is refused to a second caller in the same process until it is released", async () => {
    const first = await lockDirectory(directory);
    await expectRefusal(process.pid);
    await first.release();
    await expectTakeover();
  });

  test("is given to only one of many callers at the same time", async () => {
    for (let round = 0; round < 20; round++) {
      const results = await Promise.allSettled(Array.from({ length: 6 }, () => lockDirectory(directory)));
      const [winner, ...others] = results.filter(({ status }) => status === "fulfilled");
      expect(others).toEqual([]);
      for (const result of results) {
        if (result.status === "rejected") expect(result.reason).toMatchObject({ code: IN_USE });
      }
      await (winner as PromiseFulfilledResult<DirectoryLock>).value.release();
      expect(await readdir(directory)).toEqual([]);
    }
  });

  test("is refused to another thread of the same process", async () => {
    const first = await lockDirectory(directory);
    const thread = await startThread(directory);
    thread.postMessage("try");
    expect((await once(thread, "message"))[0]).toContain(IN_USE);
    await first.release();
  });

  test("is taken over from a process that has died", async () => {
    await writeLock({ pid: await deadProcess(), thread: 0, token: "dead" });
    await expectTakeover();
  });

  test("is taken over from a process that was killed during a takeover, at any point of it", async () => {
    const pid = await deadProcess();
    await writeLock({ pid, thread: 0, token: "one" });
    await writeLock({ pid, thread: 0, token: "two" }, ".lock-after-one");
    await writeLock({ pid, thread: 0, token: "three" }, ".lock-after-two");
    await writeLock({ pid, thread: 0, token: "beside" }, ".lock-after-nobody");
    await writeFile(join(directory, ".lock-half-writ"), '{"pid"');
    await expectTakeover();
  });

  test.runIf(hasProc)("belongs to the last successor of a dead holder, if that successor is alive", async () => {
    await writeLock({ pid: await deadProcess(), thread: 0, token: "one" });
    await writeLock({ ...(await holderOf(process.ppid)), token: "two" }, ".lock-after-one");
    await expectRefusal(process.ppid);
  });

  test.runIf(hasProc)("is refused while its process is alive", async () => {
    await writeLock(await holderOf(process.ppid));
    await expectRefusal(process.ppid);
  });

  test.runIf(hasProc).each([
    ["another process has the same id now", { processStart: "1" }],
    ["the computer has been restarted since", { bootId: "another" }],
  ])("is taken over when %s", async (_, change) => {
    await writeLock({ ...(await holderOf(process.ppid)), ...change });
    await expectTakeover();
  });

  test.runIf(hasProc)(
    "is taken over if it names this thread, which does not hold it, but not if it names another thread",
    async () => {
      const mine = await holderOf(process.pid);
      await writeLock({ ...mine, thread: threadId + 1 });
      await expectRefusal(process.pid);
      await writeLock({ ...mine, thread: threadId });
      await expectTakeover();
    },
  );

  test.runIf(hasProc)("is taken over from a killed process that is still a zombie", async () => {
    // A shell reaps its children and `sleep` does not, so the child is killed only once the shell has become `sleep`.
    const parent = spawn("sh", ["-c", "sleep 600 & echo $!; exec sleep 600"], { stdio: ["ignore", "pipe", "ignore"] });
    children.push(parent);
    const [line] = (await once(parent.stdout, "data")) as [Buffer];
    const pid = Number(line.toString());
    await untilStatHas(parent.pid as number, "(sleep)");
    process.kill(pid, "SIGKILL");
    await untilStatHas(pid, ") Z ");
    await writeLock(await holderOf(pid));
    await expectTakeover();
  });

  test("is taken over after a silence if it cannot be read", async () => {
    await writeFile(join(directory, "lock"), "");
    const lock = await lockDirectory(directory);
    expect(lock.isFormerSilent).toBe(true);
    await lock.release();
    expect(await readdir(directory)).toEqual([]);
  });

  test("stays with its live holder if it is damaged", async () => {
    const lock = await lockDirectory(directory);
    await writeFile(join(directory, "lock"), "");
    await expect(lockDirectory(directory)).rejects.toMatchObject({ code: "ERR_DIRECTORY_IN_USE" });
    expect(lock.isInPlace()).toBe(true);
    await lock.release();
  });

  test("is not released if somebody has replaced the file by hand", async () => {
    const lock = await lockDirectory(directory);
    await writeLock({ pid: process.ppid, thread: 0, token: "theirs" });
    await lock.release();
    expect(await readdir(directory)).toEqual(["lock"]);
  });
});

describe("processes that race for the lock of a directory", () => {
  const start = (count: number) => Promise.all(Array.from({ length: count }, () => Contender.start(directory)));

  /** Lets all try at once, and returns the winner after checking that there is only one. */
  async function race(living: readonly Contender[]): Promise<Contender> {
    const answers = await Promise.all(living.map((each) => each.tell("try")));
    const winners = living.filter((_, at) => answers[at] === "won");
    expect(winners).toHaveLength(1);
    for (const answer of answers) if (answer !== "won") expect(answer).toMatch(/^ERR_DIRECTORY_IN_USE: /);
    return winners[0] as Contender;
  }

  test("there is one winner, whatever files a dead process left, and no file remains in the end", async () => {
    const all = await start(4);
    const pid = await deadProcess();
    const dead = (token: string) => ({ ...holderHere(directory, { token, owner: token, door: undefined }), pid });
    for (let round = 0; round < 60; round++) {
      if (round % 3 > 0) await writeLock(dead(`dead-${round}`));
      if (round % 3 > 1) await writeLock(dead(`heir-${round}`), `.lock-after-dead-${round}`);
      expect(await (await race(all)).tell("release")).toBe("released");
    }
    expect(await readdir(directory)).toEqual([]);
  });

  test("the next one gets it each time the owner is killed", async () => {
    let living = await start(4);
    while (living.length > 0) {
      const winner = await race(living);
      // No other process gets it while the winner is alive, and the error names the winner.
      for (const other of living) {
        if (other !== winner) expect(await other.tell("try")).toContain(`in use by process ${winner.pid}`);
      }
      await winner.kill();
      living = living.filter((each) => each !== winner);
    }
    await expectTakeover();
  });
});

describe("the thread that holds a directory", () => {
  async function tell(thread: Worker, message: string): Promise<string> {
    thread.postMessage(message);
    return (await once(thread, "message"))[0] as string;
  }

  test("releases it when it dies, even within the same process", async () => {
    const thread = await startThread(directory);
    expect(await tell(thread, "try")).toBe("won");
    await expect(lockDirectory(directory)).rejects.toMatchObject({
      code: IN_USE,
      message: expect.stringMatching(/process \d+, which is this one, in its thread \d+ /),
    });
    const exited = new Promise((resolve) => thread.once("exit", resolve));
    thread.postMessage("throw");
    await exited;
    await expectTakeover();
  });

  test("keeps it while it is blocked, however often others try", async () => {
    const thread = await startThread(directory);
    expect(await tell(thread, "try")).toBe("won");
    expect(await tell(thread, "block")).toBe("blocked");
    for (let time = 0; time < 2_000; time++) {
      await expect(lockDirectory(directory)).rejects.toMatchObject({ code: IN_USE });
    }
    await thread.terminate();
    await expectTakeover();
  });
});

const noContainer = whyNoSurroundings();
describe.skipIf(noContainer)(`containers that share a directory${noContainer ? ` (${noContainer})` : ""}`, () => {
  test("refuse each other, and the next one gets it each time the owner is killed", async () => {
    const all = await Promise.all([CONTAINER, CONTAINER, HERE].map((where) => Contender.start(directory, where)));
    for (const owner of all) {
      expect(await owner.tell("try")).toBe("won");
      for (const other of all.slice(all.indexOf(owner) + 1)) {
        expect(await other.tell("try")).toMatch(/^ERR_DIRECTORY_IN_USE: .* process \d+ of another container/);
      }
      await owner.kill();
    }
    await expectTakeover();
  });

  test("do not take it from another container with the older locks of commit 4c49051 while that writes to its stores", async () => {
    const other = await Contender.start(directory, CONTAINER);
    await writeLock({ pid: await deadProcess(), thread: 0, token: "old" });
    await mkdir(join(directory, "p1"));
    const write = () => writeFileSync(join(directory, "p1/journal"), "");
    const writing = setInterval(write, 100);
    write();
    expect(await other.tell("try")).toContain(IN_USE);
    clearInterval(writing);
    expect(await other.tell("try")).toBe("won");
  });

  test("do not take it from a process that is stopped by a signal", async () => {
    const [owner, other] = await Promise.all([Contender.start(directory), Contender.start(directory, CONTAINER)]);
    expect(await owner.tell("try")).toBe("won");
    await suspend(owner.pid);
    expect(await other.tell("try")).toContain(IN_USE);
    await expect(lockDirectory(directory)).rejects.toThrow(`process ${owner.pid}, which was stopped by a signal`);
    await owner.kill();
    expect(await other.tell("try")).toBe("won");
  });
});
