import { execFile } from "node:child_process";
import { cp, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { build } from "esbuild";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { VERSION } from "../../src/version.ts";
import { makeProject, type Project } from "./project.ts";

// Runs apps that are bundled with flotilla into a single file.

const APP = `
  import { Supervisor } from "flotilla";
  async function main() {
    const attach = process.argv.includes("attach");
    const supervisor = await Supervisor.start({ peers: 1, directory: process.env.DIRECTORY, attach });
    const { index } = await supervisor.propose({ op: "put", key: "k", value: 1 }, { timeoutMs: 60_000 });
    await supervisor.stop();
    return index > 0 ? "ok" : "no index";
  }
  main().catch((error) => error.code + ": " + error.message).then(console.log);
`;

let project: Project;
beforeAll(async () => {
  project = await makeProject();
  await project.write("app.mjs", APP);
  for (const [format, outfile] of [
    ["esm", "bundle.mjs"],
    ["cjs", "bundle.cjs"],
  ] as const) {
    await build({
      absWorkingDir: project.folder,
      entryPoints: ["app.mjs"],
      outfile,
      format,
      bundle: true,
      platform: "node",
      logLevel: "error",
      // flotilla can handle that import.meta is empty in CommonJS.
      logOverride: { "empty-import-meta": "silent" },
    });
  }
});
afterAll(() => project[Symbol.asyncDispose]());

async function node(...args: string[]): Promise<string> {
  const env = { ...process.env, DIRECTORY: "data" };
  return (await promisify(execFile)(process.execPath, args, { cwd: project.folder, env })).stdout;
}

describe.each(["bundle.mjs", "bundle.cjs"])("%s", (bundle) => {
  it("runs, with the files of the installed package", async () => {
    // The second bundle finds a used store, and starts a process that verifies it.
    expect(await node(bundle)).toBe("ok\n");
    expect(await node(bundle, "attach")).toBe("ok\n");
  });

  it("leaves out the client for S3", async () => {
    expect((await readFile(join(project.folder, bundle), "utf8")).includes("node_modules/@smithy")).toBe(false);
  });

  it("says what to do if the package is not installed", async () => {
    const elsewhere = await mkdtemp(join(tmpdir(), "flotilla-bundle-"));
    try {
      await cp(join(project.folder, bundle), join(elsewhere, bundle));
      expect(await node(join(elsewhere, bundle))).toMatch(
        /^ERR_BUNDLED: .* is not installed .*docs\/runtime\/installing\.md/,
      );
      expect(await node(join(elsewhere, bundle), "attach")).toMatch(/^ERR_BUNDLED: /);
    } finally {
      await rm(elsewhere, { recursive: true });
    }
  });
});

it("a bundle rejects the files of another version", async () => {
  const manifest = "node_modules/flotilla/package.json";
  const text = await readFile(join(project.folder, manifest), "utf8");
  await project.write(manifest, JSON.stringify({ ...JSON.parse(text), version: "9.8.7" }));
  expect(await node("bundle.mjs")).toMatch(/^ERR_BUNDLED: .*version 9\.8\.7 is installed/);
  await project.write(manifest, text);
});

it("VERSION is the version of the package", async () => {
  const { version } = JSON.parse(await readFile(new URL("../../package.json", import.meta.url), "utf8"));
  expect(VERSION).toBe(version);
});
