import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, type TestContext, test } from "vitest";
import { lockDirectory } from "../../../src/storage/lock/directory-lock.ts";
import { mountExfat } from "../../actors/fixtures/exfat.ts";
import { Contender } from "../../actors/fixtures/start-contender.ts";
import { hideDoors } from "../../fixtures/hide-doors.ts";
import { HERE, host, type Surroundings, whyNoSurroundings } from "../../fixtures/surroundings.ts";
import { suspend } from "../../fixtures/suspend.ts";

// Most of these tests wait several seconds for an owner to count as silent, so they run concurrently.

const IN_USE = "ERR_DIRECTORY_IN_USE";

function folder({ onTestFinished }: TestContext): string {
  const path = mkdtempSync(join(tmpdir(), "flotilla-renewer-"));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

async function expectTakeover(directory: string): Promise<void> {
  const lock = await lockDirectory(directory);
  expect(JSON.parse(readFileSync(join(directory, "lock"), "utf8"))).toMatchObject({ pid: process.pid });
  await lock.release();
  expect(readdirSync(directory)).toEqual([]);
}

const noHosts = whyNoSurroundings();
describe.skipIf(noHosts).concurrent(`hosts that share a directory${noHosts ? ` (${noHosts})` : ""}`, () => {
  /** @returns the directory, its owner, and a contender on another host. */
  async function start(context: TestContext, where: Surroundings, other: Surroundings) {
    const directory = folder(context);
    const [owner, another] = await Promise.all(
      [where, other].map((surroundings) => Contender.start(directory, surroundings, context.onTestFinished)),
    );
    if (owner === undefined || another === undefined) throw new Error("two were started");
    expect(await owner.tell("try")).toBe("won");
    hideDoors(directory);
    return { directory, owner, other: another };
  }

  test("refuse each other, and one gets it after the other was killed", async (context) => {
    const { directory, owner, other } = await start(context, host("web-1"), HERE);
    expect(await other.tell("try")).toMatch(/^ERR_DIRECTORY_IN_USE: .* process \d+ on the host web-1 /);
    await owner.kill();
    expect(await other.tell("try")).toBe("won");
    expect(await other.tell("release")).toBe("released");
    expect(readdirSync(directory)).toEqual([]);
  });

  test("take it from a paused owner, which notices the loss when it continues", async (context) => {
    const { directory, owner, other } = await start(context, HERE, host("web-2"));
    await suspend(owner.pid);
    expect(await other.tell("try")).toBe("won");
    owner.signal("SIGCONT");
    expect(await owner.tell("keep")).toBe("lost");
    expect(await owner.tell("release")).toBe("released");
    expect(await other.tell("keep")).toBe("kept");
    expect(await other.tell("release")).toBe("released");
    expect(readdirSync(directory)).toEqual([]);
  });

  test.for([3_000, 5_900, 6_000, 6_050])(
    "have only one owner, even if a paused one continues after %i ms, while another is about to take over",
    async (ms, context) => {
      const { owner, other } = await start(context, HERE, host("web-2"));
      await suspend(owner.pid);
      const answer = other.tell("try");
      await new Promise((resolve) => setTimeout(resolve, ms));
      owner.signal("SIGCONT");
      expect(await owner.tell("keep")).toBe((await answer) === "won" ? "lost" : "kept");
    },
  );
});

describe.concurrent("a copy of a directory that is in use", () => {
  test.for(["with the file of the socket", "without it"])("can be used, %s", async (what, context) => {
    const directory = folder(context);
    const [original, copy] = [join(directory, "original"), join(directory, "copy")];
    mkdirSync(original);
    const lock = await lockDirectory(original);
    context.onTestFinished(() => lock.release());
    cpSync(original, copy, { recursive: true, filter: (path) => !path.includes("door") });
    // An ordinary file is as good as a socket that nobody listens on.
    for (const name of readdirSync(original)) {
      if (what.startsWith("with ") && name.includes("door")) writeFileSync(join(copy, name), "");
    }
    await expectTakeover(copy);
    await expect(lockDirectory(original)).rejects.toMatchObject({ code: IN_USE });
  });
});

describe.concurrent("on a file system without hard links", () => {
  test("a process that died while it wrote the first lock does not block others", async (context) => {
    const directory = folder(context);
    writeFileSync(join(directory, ".lock-after-nobody"), '{"pid":');
    await expectTakeover(directory);
  });

  test("one of many gets a directory, and the next one after that is killed", async (context) => {
    const disk = mountExfat();
    if (typeof disk === "string") return context.skip(disk);
    context.onTestFinished(() => disk.remove());
    const path = join(disk.path, "data");
    mkdirSync(path);
    const all = await Promise.all(
      [HERE, HERE, HERE].map((where) => Contender.start(path, where, context.onTestFinished)),
    );
    for (let round = 0; round < 10; round++) {
      const answers = await Promise.all(all.map((each) => each.tell("try")));
      expect(answers.filter((answer) => answer === "won")).toHaveLength(1);
      for (const answer of answers) if (answer !== "won") expect(answer).toContain(IN_USE);
      await all[answers.indexOf("won")]?.tell("release");
    }
    expect(readdirSync(path)).toEqual([]);
    for (const owner of all) {
      expect(await owner.tell("try")).toBe("won");
      await owner.kill();
    }
    await expectTakeover(path);
  });
});
