import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { compile } from "../../scripts/builds/steps.mjs";
import { isSoak } from "../built/seed.ts";
import { makeProject, type Project } from "../package/project.ts";
import { EXAMPLES, readPacked, unpackFile } from "./versions.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

/** The README of the recorded examples, whose tables list them by kind. */
const README = readPacked(EXAMPLES, "examples/README.md");

const SCRIPTS = [...listedUnder("Programs that end by themselves"), ...listedUnder("Tests")];
const SERVERS = listedUnder("Servers");

/** The examples that no longer run, each with the words of the changelog that name the break. */
const BROKEN: Readonly<Record<string, string>> = {};

let project: Project;
beforeAll(async () => {
  project = await makeProject();
  unpackFile(EXAMPLES, project.folder);
  const compilerOptions = { rootDir: "examples", declaration: false, noCheck: true, noResolve: true, types: [] };
  const config = { extends: join(ROOT, "tsconfig.build.json"), compilerOptions, include: ["examples"] };
  await project.write("tsconfig.build.json", JSON.stringify(config));
  await compile(join(project.folder, "tsconfig.build.json"), join(project.folder, "compiled"));
  // Each run of this benchmark loads four clusters for three seconds.
  const benchmark = "compiled/latency-under-loss.js";
  const code = await readFile(join(project.folder, benchmark), "utf8");
  await project.write(
    benchmark,
    code.replace("runs: 3", "runs: 1").replace("seconds: 2, warmUp: 1", "seconds: 0.5, warmUp: 0.1"),
  );
});
afterAll(() => project[Symbol.asyncDispose]());

function listedUnder(heading: string): string[] {
  const section = README.split("\n## ").find((text) => text.startsWith(heading));
  if (section === undefined) throw new Error(`the README of the examples has no section "${heading}"`);
  return section.match(/(?<=^\| `)[^`]+/gm) ?? [];
}

/** Loading tsx in every thread costs more than most examples do, so outside the soak only the README's example does that. */
function argumentsFor(example: string): string[] {
  const source = join(project.folder, "examples", example);
  if (isSoak() || example === "first-app/app.ts") return ["--import", "tsx", source];
  return [example.endsWith(".js") ? source : join(project.folder, "compiled", example.replace(/\.ts$/, ".js"))];
}

/** Runs an example in an empty folder, and interrupts a server once it has answered a request. */
async function run(example: string): Promise<{ code: number | null; output: string }> {
  const isServer = SERVERS.includes(example);
  const port = isServer ? ["0"] : [];
  const child = spawn(process.execPath, [...argumentsFor(example), ...port], {
    cwd: await mkdtemp(join(project.folder, "run-")),
    env: { ...process.env, PORT: "0", OPS_PASSWORD: "secret", ARCHIVE: "archive", DATA: "data" },
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  let output = "";
  child.stderr.on("data", (chunk) => {
    output += chunk;
  });
  const served = new Promise<string>((resolve) =>
    child.stdout.on("data", (chunk) => {
      output += chunk;
      const url = output.match(/http:\/\/127\.0\.0\.1:\d+(?=\D)/)?.[0];
      if (url !== undefined && isServer) resolve(url);
    }),
  );
  const closed = once(child, "close");
  const url = await Promise.race([served, closed]);
  if (typeof url === "string") {
    // A GET may begin a stream that never ends.
    await fetch(url, { method: "HEAD" });
    child.kill(readPacked(EXAMPLES, `examples/${example}`).includes("SIGTERM") ? "SIGTERM" : "SIGINT");
  }
  const [code] = await closed;
  return { code, output };
}

test("the last release's examples compile", async () => {
  await project.write("tsconfig.json", JSON.stringify({ extends: join(ROOT, "tsconfig.json"), include: ["examples"] }));
  const tsc = join(ROOT, "node_modules/typescript/bin/tsc");
  const { stdout, status } = spawnSync(process.execPath, [tsc, "-p", project.folder], { encoding: "utf8" });
  expect({ stdout, status }).toEqual({ stdout: "", status: 0 });
});

test.each([...SCRIPTS, ...SERVERS])(
  "the last release's %s runs, unless the changelog names the break",
  async (example) => {
    const { code, output } = await run(example);
    const named = BROKEN[example];
    expect(code === 0, output).toBe(named === undefined);
    if (named !== undefined) expect(await readFile(join(ROOT, "CHANGELOG.md"), "utf8")).toContain(named);
  },
);
