import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { transformSync } from "esbuild";
import { expect, onTestFinished, test } from "vitest";
import { command } from "../../../built/command.ts";

/** Grades a correct solution that runs `code`, on line 6, before it handles appendEntries. */
async function grade(code: string): Promise<{ passed: boolean; error?: string }> {
  const cwd = await mkdtemp(join(tmpdir(), "flotilla-real-work-"));
  onTestFinished(() => rm(cwd, { recursive: true, force: true }));
  const plain = await readFile(new URL("fixtures/plain.ts", import.meta.url), "utf8");
  await writeFile(join(cwd, "plain.mjs"), transformSync(plain, { loader: "ts" }).code);
  await writeFile(
    join(cwd, "raft.mjs"),
    `import crypto from "node:crypto"; import fs from "node:fs"; import { Readable } from "node:stream";
    import { promisify } from "node:util"; import { gzip, gzipSync } from "node:zlib";
    const { default: Plain } = await import("./plain.mjs"); await promisify(gzip)("at the top");
    export default class extends Plain {
      async appendEntries(args) {
        ${code};
        return super.appendEntries(args);
      }
    }`,
  );
  const args = [command(), "lab", "--raft", "raft.mjs", "BasicAgree3B", "--seed", "1", "--json"];
  const out = await new Promise<string>((resolve) =>
    execFile(process.execPath, args, { cwd }, (_, out) => resolve(out)),
  );
  return JSON.parse(out)[0].runs[0];
}

test.each([
  ["gzip() of node:zlib", 'await promisify(gzip)("a")'],
  ["node:zlib", 'await new CompressionStream("gzip").writable.close()'],
  ["pbkdf2() of node:crypto", 'await promisify(crypto.pbkdf2)("a", "b", 1, 8, "sha256")'],
  ["crypto.subtle.digest()", 'await crypto.subtle.digest("SHA-256", new Uint8Array())'],
  ["createReadStream() of node:fs", 'await fs.createReadStream("raft.mjs").toArray()'],
  ["writeFile() of node:fs", 'await fs.promises.writeFile("state", "a")'],
  ["node:fs", 'await new Promise((done) => fs.createWriteStream("state").end("a", done))'],
  ["import()", 'await import("node:os")'],
])("a solution is told that it waits for %s", async (name, code) => {
  const { error } = await grade(code);
  expect(error).toContain(name);
  expect(error).toMatch(/real work.*\n.*raft\.mjs:6:/);
});

test("synchronous work, streams in memory and a debug log are no real waits", async () => {
  const run = await grade(`
    gzipSync(fs.readFileSync("raft.mjs")); crypto.pbkdf2Sync("a", "b", 1, 8, "sha256"); import.meta.resolve("node:os");
    await promisify(crypto.randomBytes)(4); await Readable.from([1, 2]).toArray();
    fs.appendFile("one.log", "a", () => {}); fs.promises.appendFile("two.log", "a").catch(console.log);
    (this.debug ??= fs.createWriteStream("three.log")).write("a")`);
  expect(run.error).toBeUndefined();
  expect(run.passed).toBe(true);
});
