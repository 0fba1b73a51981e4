import { readdir, readFile, stat } from "node:fs/promises";
import { expect, test } from "vitest";
import { codeBlocks } from "./code-blocks.ts";

const ROOT = new URL("../", import.meta.url);

function read(path: string): Promise<string> {
  return readFile(new URL(path, ROOT), "utf8");
}

async function pagesIn(folder: string): Promise<string[]> {
  const names = await readdir(new URL(folder, ROOT), { recursive: true });
  return names.filter((name) => name.endsWith(".md")).map((name) => `${folder}/${name}`);
}

const PAGES = [
  "README.md",
  "CHANGELOG.md",
  "CONTRIBUTING.md",
  "SECURITY.md",
  "bench/README.md",
  "src/README.md",
  ...(await pagesIn("docs")),
  ...(await pagesIn("examples")),
];

/** The paths of the project's code, each with a leading slash. A page may name a module by the end of its path. */
const MODULES = (
  await Promise.all(
    ["src", "test", "scripts", "bench", "examples"].map(async (folder) =>
      (await readdir(new URL(folder, ROOT), { recursive: true })).map((name) => `/${folder}/${name}`),
    ),
  )
).flat();

/** The anchors that GitHub gives the headings of a page. */
function anchorsOf(markdown: string): string[] {
  const headings = markdown.replace(/^```.*?^```$/gms, "").matchAll(/^#+ (.*)$/gm);
  return Array.from(headings, ([, text = ""]) =>
    text
      .toLowerCase()
      .replace(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );
}

test("the README shows four examples, which other tests run", async () => {
  const examples = ["first-app/counter.ts", "first-app/app.ts", "crash-and-partition.ts", "quickstart.ts"];
  const shown = await Promise.all(examples.map((example) => read(`examples/${example}`)));
  expect(codeBlocks(await read("README.md"))).toEqual(shown);
});

test("the README shows the first command of the guide to benchmarks", async () => {
  const [first] = codeBlocks(await read("docs/runtime/benchmarking.md"), /^sh$/);
  expect(codeBlocks(await read("README.md"), /^sh$/)).toContain(first);
});

test("the README says how many checks the grader runs", async () => {
  const { tests } = await import("../src/tools/lab/grader/tests.ts");
  expect(await read("README.md")).toContain(`runs ${tests.length} checks on a Raft`);
});

test("the index of the manual links to each of its pages", async () => {
  const index = await read("docs/README.md");
  const pages = PAGES.filter((page) => /^docs\/(?!api|internals|README)/.test(page));
  expect(pages.filter((page) => !index.includes(`(${page.slice("docs/".length)})`))).toEqual([]);
});

test("the index of the examples names each of them, and no other", async () => {
  const rows = (await read("examples/README.md")).split("\n").filter((line) => line.startsWith("| `"));
  const named = rows.flatMap((row) => row.split("|")[1]?.match(/[\w./-]+/g) ?? []);
  const files = MODULES.filter((path) => /^\/examples\/.*\.[jt]s$/.test(path));
  expect(named.map((name) => `/examples/${name}`).sort()).toEqual(files.sort());
});

async function wordsOf(pages: string[]): Promise<number> {
  const texts = await Promise.all(pages.map(read));
  return texts.join("\n").match(/\S+/g)?.length ?? 0;
}

test("the README and the manual have at most 60,000 words, and the generated reference 77,000", async () => {
  const written = PAGES.filter((page) => /^(README|docs\/(?!api\/))/.test(page));
  const generated = PAGES.filter((page) => page.startsWith("docs/api/"));
  expect(await wordsOf(written)).toBeLessThanOrEqual(60_000);
  expect(await wordsOf(generated)).toBeLessThanOrEqual(77_000);
});

test("the pages of the runtime do not send their reader to those of objects", async () => {
  for (const page of await pagesIn("docs/runtime")) expect(await read(page), page).not.toContain("](../objects/");
});

test("the pages that errors, help texts and comments name exist", async () => {
  const sources = await Promise.all(
    MODULES.filter((path) => /^\/src\/.*\.ts$/.test(path)).map((path) => read(`.${path}`)),
  );
  const named = new Set(sources.join("\n").match(/\bdocs\/[\w/-]+\.md/g));
  expect(named.size).toBeGreaterThan(0);
  expect([...named].filter((page) => !PAGES.includes(page))).toEqual([]);
});

test.each(["crash-and-partition.ts", "lost-reply.ts", "test-a-deploy.ts"])(
  "docs/runtime/testing.md shows %s, which a test runs",
  async (file) => {
    expect(codeBlocks(await read("docs/runtime/testing.md"))).toContain(await read(`examples/${file}`));
  },
);

test("docs/runtime/testing.md shows a suite that runs here, and shows its state machine", async () => {
  const [, suite, machine] = codeBlocks(await read("docs/runtime/testing.md"));
  const asUser = async (path: string) =>
    (await read(`test/tools/testing/${path}`))
      .replace("../../../src/tools/testing/index.ts", "flotilla/testing")
      .replace("../../../../src/index.ts", "flotilla")
      .replace("./fixtures/", "./")
      .replace(/^(import .*"vitest";\n)(import .*"flotilla\/testing";\n)/, "$2$1");
  expect(suite).toBe(await asUser("locks.test.ts"));
  expect(machine).toBe(await asUser("fixtures/locks.ts"));
});

test("the guide to state machines shows examples that other tests run, and overloads that one compiles", async () => {
  const [counter, overloads, ...others] = codeBlocks(await read("docs/runtime/state-machines.md"));
  const shown = await Promise.all(["counter", "ledger"].map((name) => read(`examples/${name}-machine.ts`)));
  expect([counter, ...others]).toEqual(shown);
  expect((await read("test/package/types/overloads.test-d.ts")).replace(/^ {2}/gm, "")).toContain(overloads);
});

test("the guide to deploying shows examples that other tests run", async () => {
  const [program, counter, migration, ...others] = codeBlocks(await read("docs/runtime/deploying.md"));
  expect(program).toBe(await read("examples/deploying.ts"));
  expect(counter).toBe(await read("examples/counter-v2.ts"));
  expect(await read("examples/ledger-in-cents.ts")).toContain(migration);
  expect(others).toEqual([]);
});

test("the API page of flotilla/raft begins with examples/raft-by-hand.ts, which another test runs", async () => {
  const [first] = codeBlocks(await read("docs/api/flotilla.raft.md"));
  expect(first).toBe(await read("examples/raft-by-hand.ts"));
});

test("the code in the guide to the algorithm is a part of its examples, which other tests run", async () => {
  const examples = (await read("examples/raft-driver.ts")) + (await read("examples/raft-on-disk.ts"));
  const unindented = (code: string) => code.replace(/^ +/gm, "");
  const blocks = codeBlocks(await read("docs/runtime/algorithm.md"));
  expect(blocks.length).toBeGreaterThan(0);
  for (const block of blocks) expect(unindented(examples)).toContain(unindented(block));
});

test("the archive's recipe is a part of examples/take-back.ts, which another test runs", async () => {
  const blocks = codeBlocks(await read("examples/take-back.md"));
  expect(blocks).toHaveLength(1);
  for (const block of blocks) expect(await read("examples/take-back.ts")).toContain(block);
});

test("the recipes for migrations are parts of examples/rename-field.ts, which another test runs", async () => {
  const blocks = codeBlocks(await read("docs/objects/migrations.md"));
  expect(blocks).toHaveLength(4);
  for (const block of blocks) expect(await read("examples/rename-field.ts")).toContain(block);
});

test("the recipes for history are parts of examples/history, which other tests run", async () => {
  const blocks = codeBlocks(await read("examples/history/README.md"));
  const files = ["bad-deploy", "bad-deploy", "mirror"];
  expect(blocks).toHaveLength(files.length);
  for (const [at, block] of blocks.entries()) expect(await read(`examples/history/${files[at]}.ts`)).toContain(block);
});

test("docs/api/SupervisorOptions.md describes every option of the schema, and no other", async () => {
  const table = (await read("docs/api/SupervisorOptions.md")).split("\n## ")[0] ?? "";
  const named = [...table.matchAll(/^\| `(\w+)\?` \|.* \| \w[^|]+ \|$/gm)].map(([, name]) => name);
  const { optionsSchema } = await import("../src/cluster/options/schema.ts");
  expect(named.sort()).toEqual(Object.keys(optionsSchema.entries).sort());
});

test("the table of entry points has every one, and no other", async () => {
  const rows = (await read("docs/runtime/installing.md")).matchAll(/^\| `flotilla(.*?)`/gm);
  const named = Array.from(rows, ([, path]) => `.${path}`);
  const { exports } = JSON.parse(await read("package.json"));
  expect(new Set([...named, "./package.json"])).toEqual(new Set(Object.keys(exports)));
});

test("the table of errors has every code, and no other", async () => {
  const table = await read("docs/runtime/errors.md");
  const firstCells = table.split("\n").map((line) => line.split("|")[1] ?? "");
  const named = firstCells.flatMap((cell) => [...cell.matchAll(/`(ERR_\w+)`/g)].map(([, code]) => code));
  const union = (await read("src/base/errors/errors.ts")).split("export type RaftErrorCode")[1]?.split("\n\n")[0] ?? "";
  const known = [...union.matchAll(/"(ERR_\w+)"/g)].map(([, code]) => code);
  expect(named.sort()).toEqual(known.sort());
});

test.each([
  ["etcd/server.md", ["etcd.ts"]],
  ["runtime/page.md", ["live-page.ts"]],
  ["runtime/simulating.md", ["simulate.ts"]],
  ["objects/tutorial.md", ["tutorial/order.ts", "tutorial/order.test.ts", "tutorial/server.ts"]],
  ["objects/objects.md", ["many-objects.ts"]],
  ["objects/tasks.md", ["tasks.ts"]],
  ["runtime/checking.md", ["check-history.ts"]],
  ["runtime/recording.md", ["recording.ts"]],
])("docs/%s shows the examples %j, which other tests run", async (page, examples) => {
  const shown = await Promise.all(examples.map((example) => read(`examples/${example}`)));
  expect(codeBlocks(await read(`docs/${page}`))).toEqual(shown);
});

test.each(PAGES)("all files that %s links to or names exist", async (page) => {
  const text = await read(page);
  const links = [...text.matchAll(/\]\((?!https?:)([^)#]+)\)/g)].map(([, path]) => path ?? "");
  const named = [...text.matchAll(/`((?:src|test|examples|docs)\/[\w./-]*)`/g)].map(([, path]) => path ?? "");
  const folders = new URL(page, ROOT);
  for (const link of links) await expect(stat(new URL(link, folders)), link).resolves.toBeDefined();
  for (const path of named) await expect(stat(new URL(path, ROOT)), path).resolves.toBeDefined();
});

test.each(PAGES.filter((page) => page.startsWith("docs/internals/")))(
  "all modules that %s names exist",
  async (page) => {
    const named = [...(await read(page)).matchAll(/`(\w[\w./-]*\.(?:ts|mjs))`/g)].map(([, path]) => path);
    expect(named.filter((path) => !MODULES.some((module) => module.endsWith(`/${path}`)))).toEqual([]);
  },
);

test("the map of the architecture links to each page of the internals", async () => {
  const map = await read("docs/internals/architecture.md");
  const pages = await readdir(new URL("docs/internals/", ROOT));
  expect(pages.filter((page) => !map.includes(`(${page})`))).toEqual(["architecture.md"]);
});

test.each(PAGES.filter((page) => !page.includes("/api/")))("all headings that %s links to exist", async (page) => {
  const missing: string[] = [];
  for (const [link, path, anchor = ""] of (await read(page)).matchAll(/\]\((?!https?:)([^)#]*)#([^)]+)\)/g)) {
    const target = await readFile(new URL(path ?? "", new URL(page, ROOT)), "utf8").catch(() => "");
    if (!anchorsOf(target).includes(anchor)) missing.push(link);
  }
  expect(missing).toEqual([]);
});

test("all metrics that the pages name exist", async () => {
  const files = [
    "src/cluster/monitoring/metrics.ts",
    "src/actors/app/peer-metrics.ts",
    "src/actors/app/archive-metrics.ts",
    "src/services/object/api/metrics.ts",
    "src/services/object/activity/metrics.ts",
  ];
  const source = (await Promise.all(files.map((file) => read(file)))).join("");
  for (const page of PAGES) {
    for (const [name] of (await read(page)).matchAll(/flotilla_\w+/g)) expect(source).toContain(`"${name}"`);
  }
});

test("docs/runtime/benchmarking.md begins with examples/latency-under-loss.ts, which another test runs", async () => {
  const [first] = codeBlocks(await read("docs/runtime/benchmarking.md"));
  expect(first).toBe(await read("examples/latency-under-loss.ts"));
});

test("docs/runtime/benchmarking.md names every benchmark, and no other", async () => {
  const page = await read("docs/runtime/benchmarking.md");
  const named = [...page.matchAll(/^\| `(\w+)` +\|/gm)].map(([, name]) => name);
  const { BENCHES } = await import("../src/tools/bench/benches.ts");
  expect(named).toEqual(BENCHES.map(({ name }) => name));
});

test("every benchmark has a script in bench", async () => {
  const { BENCHES } = await import("../src/tools/bench/benches.ts");
  for (const { name } of BENCHES) expect(await read(`bench/${name}.ts`)).toContain(`await runAlone("${name}")`);
});

test("bench/README.md names every file in its folder, and no other script", async () => {
  const named = [...(await read("bench/README.md")).matchAll(/`([\w-]+\.(?:ts|mjs))`/g)].map(([, name]) => name);
  const entries = await readdir(new URL("bench/", ROOT), { withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile() && !entry.name.startsWith(".")).map(({ name }) => name);
  expect(new Set([...named, "README.md"])).toEqual(new Set(files));
});

// A signal often arrives twice, and without a listener the second one ends the process in the middle of its stop.
test("no example or page listens for a signal only once", async () => {
  const programs = MODULES.filter((path) => /^\/examples\/.*\.[cm]?[jt]s$/.test(path)).map((path) => path.slice(1));
  const pages = PAGES.filter((page) => page !== "CHANGELOG.md");
  for (const path of [...programs, ...pages]) {
    expect(await read(path), path).not.toMatch(/process\s*\.once\(|\bonce\((process\b|["'`]SIG)/);
  }
});
