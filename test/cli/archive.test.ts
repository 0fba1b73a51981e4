import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { open } from "../../src/index.ts";
import { command } from "../built/command.ts";

class Product {
  static indexes = { byPrice: ["cents"] } as const;
  cents = 0;

  setPrice(cents: number) {
    this.cents = cents;
  }

  price() {
    return this.cents;
  }
}

/** Has `data`, `archive`, and `tmp`, which is the commands' temporary folder. */
let root: string;
/** A time when the bolt cost 250, and there was no nut. In the end the bolt costs 2. */
let before: string;

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), "flotilla-archive-test-"));
  mkdirSync(join(root, "tmp"));
  const options = { directory: join(root, "data"), archive: join(root, "archive"), peers: ["a", "b", "c"] };
  await using app = await open({ Product }, options);
  await app.Product.get("bolt").setPrice(250);
  await app.archived({ timeoutMs: 60_000 });
  await setTimeout(50);
  before = new Date().toISOString();
  await setTimeout(50);
  await app.Product.get("bolt").setPrice(2);
  await app.archived({ timeoutMs: 60_000 });
  await app.Product.get("nut").setPrice(3);
  await app.archived({ timeoutMs: 60_000 });
});
afterAll(() => rmSync(root, { recursive: true, force: true }));

const inRoot = () => ({
  cwd: root,
  env: { ...process.env, TMPDIR: join(root, "tmp"), NODE_DISABLE_COMPILE_CACHE: "1" },
});

async function flotilla(...args: string[]): Promise<{ code: number; out: string; err: string }> {
  try {
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [command(), ...args], inRoot());
    return { code: 0, out: stdout, err: stderr };
  } catch (error) {
    const { code, stdout, stderr } = error as { code: number; stdout: string; stderr: string };
    return { code, out: stdout, err: stderr };
  }
}

function copyOfArchive(name: string): string {
  cpSync(join(root, "archive"), join(root, name), { recursive: true });
  return join(root, name);
}

describe("flotilla restore", () => {
  test("makes a copy of an earlier time, and says which", async () => {
    const { code, out } = await flotilla("restore", "archive", "copy", "--at", before);
    expect(code).toBe(0);
    expect(out).toMatch(/with the peers a, b, c\nrestored from archive, as it was at \S+Z\nit is a copy/);
    expect(Date.parse(/at (\S+Z)/.exec(out)?.[1] ?? "")).toBeLessThanOrEqual(Date.parse(before));
    expect((await flotilla("objects", "copy", "Product", "bolt")).out).toContain("{ cents: 250 }");
  });

  test("says where the archive ends if the time is later, as objects and inspect do", async () => {
    const { end } = JSON.parse((await flotilla("inspect", "archive", "--json")).out);
    const at = new Date(Date.parse(end) + 1).toISOString();
    const err = expect.stringMatching(new RegExp(`warning: .* ends at ${end}`));
    const restored = await flotilla("restore", "archive", "late", "--at", at, "--peers", "1");
    expect(restored).toEqual({ code: 0, out: expect.stringContaining(`as it was at ${end}`), err });
    const viewed = await flotilla("objects", "archive", "Product", "bolt", "--at", at);
    expect(viewed).toMatchObject({ code: 0, err });
    expect(viewed.err).toContain(`the state of ${end}`);
  });

  test("with --take-over makes the archive's next writer, which inspect lists", async () => {
    const archive = copyOfArchive("taken");
    const restored = await flotilla("restore", pathToFileURL(archive).href, "next", "--take-over", "--peers", "1");
    expect(restored).toMatchObject({ code: 0, out: expect.stringContaining("it has taken over") });
    {
      await using app = await open({ Product }, { directory: join(root, "next"), archive, peers: 1 });
      expect(await app.Product.get("nut").price()).toBe(3);
      await app.archived({ timeoutMs: 60_000 });
    }
    const cluster = /^cluster (\S+)/.exec(restored.out)?.[1];
    expect((await flotilla("inspect", "taken")).out).toMatch(new RegExp(`takeover +\\S+Z, by cluster ${cluster}\n`));
  });

  test.each([
    ["2020-01-01T00:00:00Z", /20\d\d-\d\d-\d\dT[\d:.]+Z/],
    ["2020-01-01T00:00:00", /zone/],
  ])("refuses the time %s, and creates nothing", async (at, message) => {
    const refused = await flotilla("restore", "archive", "never", "--at", at);
    expect(refused).toMatchObject({ code: 1, out: "", err: expect.stringMatching(message) });
    expect(existsSync(join(root, "never"))).toBe(false);
  });
});

describe("flotilla inspect", () => {
  test("lists the times that can be restored", async () => {
    const { code, out } = await flotilla("inspect", "archive");
    expect(code).toBe(0);
    expect(out).toMatch(/^archive \S+archive: sound\n.*\n {2}restorable +\S+Z to \S+Z, where the archive ends\n$/s);
    const json = JSON.parse((await flotilla("inspect", "archive", "--json")).out);
    expect(json).toMatchObject({ sound: true, ranges: [{ to: null }], gaps: [], problems: [] });
    expect(Date.parse(json.ranges[0].from)).toBeLessThan(Date.parse(before));
  });

  test("names a damaged file, and fails", async () => {
    const log = join(copyOfArchive("damaged"), "log");
    const name = readdirSync(log).sort().at(-2) as string;
    writeFileSync(join(log, name), "something else");
    const { code, out } = await flotilla("inspect", "damaged");
    expect(code).toBe(1);
    expect(out).toMatch(new RegExp(`: BROKEN\n.*problem .*${name}`, "s"));
  });

  test("fails for an empty archive", async () => {
    const inspected = await flotilla("inspect", pathToFileURL(join(root, "none")).href);
    expect(inspected).toMatchObject({ code: 1, out: expect.stringContaining("it is empty") });
  });
});

describe("flotilla objects", () => {
  test("shows each view of an earlier or the latest state, and leaves no copy", async () => {
    const shown = async (...args: string[]) => (await flotilla("objects", "archive", ...args)).out;
    expect(await shown("--at", before)).toMatch(/Product +1 /);
    expect(await shown("Product")).toBe("bolt\nnut\n");
    expect(await shown("Product", "bolt", "--at", before)).toContain("{ cents: 250 }");
    expect(await shown("Product", "--index", "byPrice", "--where", "2")).toBe('bolt\t{"cents":2}\n');
    expect(await flotilla("objects", "archive", "Product", "nut", "--at", before)).toMatchObject({ code: 1, out: "" });
    expect(readdirSync(join(root, "tmp"))).toEqual([]);
  });

  test("exports the same as from the directory", async () => {
    const { out } = await flotilla("objects", "archive", "--export", "-");
    expect(out).toContain('"peers":["a","b","c"]');
    expect(out).toBe((await flotilla("objects", "data", "--export", "-")).out);
  });

  test("keeps its copy private, and removes it after Ctrl-C", async () => {
    // Suspends the command while it has its copy.
    const preload = join(root, "interrupt.mjs");
    writeFileSync(
      preload,
      `const write = process.stderr.write.bind(process.stderr);
       process.stderr.write = (text) => {
         write(text);
         if (String(text).startsWith("the state of")) process.kill(process.pid, "SIGSTOP");
       };`,
    );
    const child = spawn(process.execPath, ["--import", preload, command(), "objects", "archive"], inRoot());
    onTestFinished(() => void child.kill("SIGKILL"));
    const exited = once(child, "exit");
    for await (const line of createInterface(child.stderr)) if (line.startsWith("the state of")) break;
    const [copy = ""] = readdirSync(join(root, "tmp"));
    expect(statSync(join(root, "tmp", copy)).mode & 0o777).toBe(0o700);
    expect(readdirSync(join(root, "tmp", copy))).toContain("cluster.json");
    child.kill("SIGINT");
    const continuing = setInterval(() => child.kill("SIGCONT"), 10);
    onTestFinished(() => clearInterval(continuing));
    expect(await exited).toEqual([130, null]);
    expect(readdirSync(join(root, "tmp"))).toEqual([]);
  });
});
