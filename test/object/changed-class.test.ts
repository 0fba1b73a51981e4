import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, inject, onTestFinished, test } from "vitest";
import { receive } from "../../src/object/legacy/sent.ts";
import { type ReplicateOptions, replicate } from "../../src/object/replicate.ts";
import type { Replicated } from "../../src/object/replicated.ts";

/** What all versions of the class have. */
declare class Total {
  add(count: number): number;
  show(): unknown;
}

const FIRST = `import { factor } from "./factor.mjs";
export default class Total {
  static reads = ["show"];
  total = 0;
  seen = new Map();
  add(count) { this.total += count * factor; this.seen.set(count, this.total); return this.total; }
  show() { return [this.total, this.seen]; }
}`;
/** Counts otherwise. */
const CHANGED = FIRST.replace("+= count", "+= 100 * count");
/** Has the same under another name. */
const RENAMED = FIRST.replaceAll("total", "sum");

async function appFolder() {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-object-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const write = (source: string, factor = 1) =>
    Promise.all([
      writeFile(join(folder, "total.mjs"), source),
      writeFile(join(folder, "factor.mjs"), `export const factor = ${factor};`),
    ]);
  const start = async (options: ReplicateOptions = {}): Promise<Replicated<typeof Total>> => {
    const started = await replicate<typeof Total>(join(folder, "total.mjs"), {
      directory: join(folder, "data"),
      ...options,
    } as ReplicateOptions<typeof Total>);
    onTestFinished(() => started.supervisor.stop());
    return started;
  };
  return { folder, write, start };
}

/** What each peer answers by itself; but for those that were given up. */
async function statesOf({ supervisor }: Replicated<typeof Total>): Promise<unknown[]> {
  const { index } = await supervisor.session().read(["show"], { timeoutMs: 60_000 });
  const options = { consistency: "local", minIndex: index, timeoutMs: 60_000 } as const;
  const states: unknown[] = [];
  for (const peer of supervisor.peers) {
    if ((await peer.status()).state === "given-up") continue;
    await peer.start();
    states.push(await peer.query(["show"], options));
  }
  return states;
}

describe("a class that has changed", () => {
  test("goes on with the state after a clean stop, alike on every peer", async () => {
    const { write, start } = await appFolder();
    await write(FIRST);
    const before = await start();
    await Promise.all([1, 2, 3].map((count) => before.object.add(count)));
    await before.stop();

    await write(CHANGED);
    const after = await start();
    expect(await after.object.show()).toEqual([
      6,
      new Map([
        [1, 1],
        [2, 3],
        [3, 6],
      ]),
    ]);
    expect(await after.object.add(1)).toBe(106);
    const states = await statesOf(after);
    expect(states).toHaveLength(3);
    expect(new Set(states.map((state) => JSON.stringify(state))).size).toBe(1);
    await after.stop();
  });

  test.each([
    ["the class", CHANGED, 1],
    ["a module that it imports", FIRST, 2],
  ])(
    "is refused after an end without stop(), if %s has changed, and the old one goes on",
    async (_, source, factor) => {
      const { write, start } = await appFolder();
      await write(FIRST);
      const before = await start();
      await before.object.add(5);
      await before.supervisor.stop();

      await write(source, factor);
      await expect(start()).rejects.toMatchObject({
        code: "ERR_MACHINE_MODULE",
        message: expect.stringContaining("Start the app once more with the Total of before, and stop it with stop()"),
      });

      await write(FIRST);
      const again = await start();
      expect(await again.object.add(1)).toBe(6);
      await again.stop();
      await write(source, factor);
      expect((await (await start()).object.show()) as unknown[]).toContain(6);
    },
  );

  test("needs `version` and `migrate` for fields of other names", async () => {
    const { write, start } = await appFolder();
    await write(FIRST);
    const before = await start();
    await before.object.add(5);
    await before.stop();

    await write(RENAMED);
    await expect(start()).rejects.toThrow(
      'the state has the field "total", which the class has not: raise `static version`',
    );

    const migrate =
      "static version = 1; migrate(from, old) { this.sum = old.total + 1000 * from; this.seen.set('new', 1); }";
    await write(RENAMED.replace("sum = 0;", `sum = 0; ${migrate}`));
    const after = await start();
    expect(await after.object.show()).toEqual([
      5,
      new Map<unknown, number>([
        [5, 5],
        ["new", 1],
      ]),
    ]);
    const states = await statesOf(after);
    expect(new Set(states.map((state) => JSON.stringify(state))).size).toBe(1);
    await after.stop();

    await write(FIRST);
    await expect(start()).rejects.toThrow(/version 1 of the state machine, this is 0/);
  });

  test("goes on at a peer that was down when the app stopped", async () => {
    const { write, start } = await appFolder();
    await write(FIRST);
    const before = await start();
    await before.supervisor.peer("p3").stop();
    await before.object.add(2);
    await before.stop();
    await write(CHANGED);
    const after = await start();
    await after.object.add(1);
    const state = [
      102,
      new Map([
        [2, 2],
        [1, 102],
      ]),
    ];
    expect((await statesOf(after)).map(receive)).toEqual([state, state, state]);
  });

  test("reaches a peer that missed the stop, which gets the state of the others", async () => {
    const { folder, write, start } = await appFolder();
    await write(FIRST);
    const before = await start();
    await before.object.add(1);
    // A paused peer takes no part in the stop, so it still has to carry out the first call.
    await before.supervisor.peer("p3").pause();
    await before.object.add(2);
    await before.stop();

    await write(CHANGED);
    const after = await start();
    expect(await after.object.add(1)).toBe(103);
    const states = await statesOf(after);
    expect(states).toHaveLength(3);
    expect(new Set(states.map((state) => JSON.stringify(state))).size).toBe(1);
    expect((await readdir(join(folder, "data"))).filter((name) => name.startsWith("p"))).toEqual(["p1", "p2", "p3"]);
  });

  test.each([
    ["a line has changed", CHANGED],
    ["a method has another name", FIRST.replace("add(", "count(")],
  ])("is refused after a SIGKILL under load if %s, and no call is lost", async (_, source) => {
    const { folder, write, start } = await appFolder();
    await write(FIRST);
    const { acknowledged, proposed } = await killUnderLoad(folder);

    await write(source);
    await expect(start({ snapshotEvery: 0 })).rejects.toMatchObject({
      code: "ERR_MACHINE_MODULE",
      message: expect.stringContaining("Start the app once more with the Total of before, and stop it with stop()"),
    });

    await write(FIRST);
    const before = await start({ snapshotEvery: 0 });
    const [total] = (await before.object.show()) as [number];
    expect(total).toBeGreaterThanOrEqual(acknowledged);
    expect(total).toBeLessThanOrEqual(proposed);
    await before.stop();

    await write(source);
    const after = await start();
    const states = (await statesOf(after)) as [number][];
    expect(states.map(([count]) => count)).toEqual([total, total, total]);
    expect(new Set(states.map((state) => JSON.stringify(state))).size).toBe(1);
  });
});

/** An app that adds 1 again and again. It prints a letter for each call: "p" before it, and "a" when it is acknowledged. */
const APP = `import { writeSync } from "node:fs";
const [flotilla, module, directory] = process.argv.slice(2);
const { replicate } = await import(flotilla);
const { object } = await replicate(module, { directory, snapshotEvery: 0 });
const client = async () => {
  for (;;) {
    writeSync(1, "p");
    await object.add(1);
    writeSync(1, "a");
  }
};
for (let clients = 0; clients < 16; clients++) client();`;

/** Runs the app in the folder and kills it. @returns how many calls were acknowledged, and how many there were. */
async function killUnderLoad(folder: string) {
  await writeFile(join(folder, "app.mjs"), APP);
  const flotilla = new URL("src/index.js", inject("built")).href;
  const args = [join(folder, "app.mjs"), flotilla, join(folder, "total.mjs"), join(folder, "data")];
  const app = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
  const closed = once(app, "close");
  let told = "";
  for await (const text of app.stdout) {
    told += text;
    if (told.length > 500) app.kill("SIGKILL");
  }
  expect(await closed).toEqual([null, "SIGKILL"]);
  return { acknowledged: told.split("a").length - 1, proposed: told.split("p").length - 1 };
}
