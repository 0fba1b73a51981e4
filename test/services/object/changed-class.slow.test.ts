import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import type { Replicated } from "../../../src/services/object/api/replicate-handle.ts";
import { type ReplicateOptions, replicate } from "../../../src/services/object/replicate.ts";
import { builtUrl } from "../../built/compiled.ts";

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

async function appFolder(peers: number) {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-object-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const write = (source: string, factor = 1) =>
    Promise.all([
      writeFile(join(folder, "total.mjs"), source),
      writeFile(join(folder, "factor.mjs"), `export const factor = ${factor};`),
    ]);
  const start = async (): Promise<Replicated<typeof Total>> => {
    const started = await replicate<typeof Total>(join(folder, "total.mjs"), {
      directory: join(folder, "data"),
      peers,
    } as ReplicateOptions<typeof Total>);
    onTestFinished(() => started.supervisor.stop());
    return started;
  };
  return { folder, write, start };
}

describe("a class that has changed", () => {
  test.each([
    { changed: "the class", source: CHANGED, factor: 1, step: 100, peers: 3 },
    { changed: "a module that it imports", source: FIRST, factor: 2, step: 2, peers: 1 },
  ])("goes on after a SIGKILL under load if $changed has changed, and no call is lost", async (example) => {
    const { source, factor, step, peers } = example;
    const { folder, write, start } = await appFolder(peers);
    await write(FIRST);
    const { acknowledged, proposed } = await killUnderLoad(folder, peers);
    await write(source, factor);
    const after = await start();
    const [total] = (await after.object.show()) as [number];
    expect(total).toBeGreaterThanOrEqual(acknowledged);
    expect(total).toBeLessThanOrEqual(proposed);
    expect(await after.object.add(1)).toBe(total + step);
  });

  test("migrates once, and then refuses the old class", async () => {
    const { write, start } = await appFolder(1);
    await write(FIRST);
    const before = await start();
    await before.object.add(5);
    await before.stop();

    await write(RENAMED.replace("sum = 0;", "sum = 0; static version = 1;"));
    await expect(start()).rejects.toThrow("the state has version 0, but this is version 1: write `migrate(from, old)`");

    const migrate = "static version = 1; migrate(from, old) { this.sum += old.total + from; this.seen.set('new', 1); }";
    await write(RENAMED.replace("sum = 0;", `sum = 0; ${migrate}`).replace("this.seen];", "this.seen, { ...this }];"));
    const seen = new Map<unknown, number>([[5, 5]]).set("new", 1);
    for (let starts = 0; starts < 2; starts++) {
      const after = await start();
      expect(await after.object.show()).toEqual([5, seen, { sum: 5, seen }]);
      await after.stop();
    }

    await write(FIRST);
    await expect(start()).rejects.toThrow("written by version 1 of Total, and this is version 0");
  });
});

/** An app that adds 1 again and again. It prints a letter for each call: "p" before it, and "a" when it is acknowledged. */
const APP = `import { writeSync } from "node:fs";
const [flotilla, module, directory, peers] = process.argv.slice(2);
const { replicate } = await import(flotilla);
const { object } = await replicate(module, { directory, peers: Number(peers), snapshotEvery: 0 });
const client = async () => {
  for (;;) {
    writeSync(1, "p");
    await object.add(1);
    writeSync(1, "a");
  }
};
for (let clients = 0; clients < 16; clients++) client();`;

/** Runs the app in the folder and kills it. @returns how many calls were acknowledged, and how many there were. */
async function killUnderLoad(folder: string, peers: number) {
  await writeFile(join(folder, "app.mjs"), APP);
  const flotilla = new URL("src/index.js", builtUrl()).href;
  const args = [join(folder, "app.mjs"), flotilla, join(folder, "total.mjs"), join(folder, "data"), String(peers)];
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
