import { readdir, readFile, stat } from "node:fs/promises";
import { expect, test } from "vitest";

const ROOT = new URL("../", import.meta.url);

function read(path: string): Promise<string> {
  return readFile(new URL(path, ROOT), "utf8");
}

/** The README and all pages of the manual. */
const PAGES = [
  "README.md",
  ...(await readdir(new URL("docs/", ROOT), { recursive: true }))
    .filter((name) => name.endsWith(".md"))
    .map((name) => `docs/${name}`),
];

/** The code of all blocks in TypeScript, or in another language. */
function codeBlocks(markdown: string, kind = "ts"): string[] {
  return [...markdown.matchAll(/^```(\w+)\n(.*?)^```$/gms)].flatMap(([, found, code]) =>
    found === kind ? [code ?? ""] : [],
  );
}

test.each(["ts", "js"])("the README shows examples/quickstart.%s as it is, which is run elsewhere", async (kind) => {
  const examples = [await read(`examples/quickstart.${kind}`)];
  expect(codeBlocks(await read("README.md"), kind)).toEqual(examples);
});

test("docs/guides/testing.md shows examples/leader-lost.ts, which another test runs", async () => {
  expect(codeBlocks(await read("docs/guides/testing.md"))).toContain(await read("examples/leader-lost.ts"));
});

test("docs/guides/operations.md shows examples/backup.ts, which another test runs", async () => {
  expect(codeBlocks(await read("docs/guides/operations.md"))).toContain(await read("examples/backup.ts"));
});

test("the table of options has every option, and no other", async () => {
  const table = (await read("docs/reference/options.md")).split("\n## ")[0] ?? "";
  const named = [...table.matchAll(/^\| `(\w+)` +\|/gm)].map(([, name]) => name);
  const { KNOWN_OPTIONS } = await import("../src/actors/options-schema.ts");
  expect(named.sort()).toEqual([...(KNOWN_OPTIONS[""] ?? [])].sort());
});

test("the table of errors has every code, and no other", async () => {
  const table = await read("docs/reference/errors.md");
  const firstCells = table.split("\n").map((line) => line.split("|")[1] ?? "");
  const named = firstCells.flatMap((cell) => [...cell.matchAll(/`(ERR_\w+)`/g)].map(([, code]) => code));
  const union = (await read("src/base/errors.ts")).split("export type RaftErrorCode")[1]?.split("\n\n")[0] ?? "";
  const known = [...union.matchAll(/"(ERR_\w+)"/g)].map(([, code]) => code);
  expect(named.sort()).toEqual(known.sort());
});

test.each([
  ["guides/etcd.md", ["etcd.ts"]],
  ["guides/hosts.md", ["hosts.ts"]],
  ["guides/lab.md", ["lab-rejoin.ts"]],
  ["guides/page.md", ["live-page.ts"]],
  ["internals/architecture.md", ["one-command.ts"]],
  ["guides/state-machines.md", ["counter-machine.ts", "inventory-machine.ts", "ledger-machine.ts"]],
  ["guides/objects.md", ["quickstart.ts"]],
  ["guides/many-objects.md", ["many-objects.ts", "rate-limiter.ts", "job-queue.ts", "fenced-lock.ts"]],
  ["guides/indexes.md", ["chat.ts"]],
  ["guides/tasks.md", ["tasks.ts"]],
  ["guides/checking.md", ["check-history.ts"]],
  ["guides/recording.md", ["recording.ts"]],
  ["guides/key-value.md", ["key-value.ts"]],
])("docs/%s shows the examples %j, which other tests run", async (page, examples) => {
  const shown = await Promise.all(examples.map((example) => read(`examples/${example}`)));
  expect(codeBlocks(await read(`docs/${page}`))).toEqual(shown);
});

test("docs/guides/simulating.md shows two examples, which other tests run", async () => {
  const examples = [await read("examples/tickets-machine.ts"), await read("examples/simulate.ts")];
  expect(codeBlocks(await read("docs/guides/simulating.md"))).toEqual(examples);
});

test.each(PAGES)("all files that %s links to or names exist", async (page) => {
  const text = await read(page);
  const links = [...text.matchAll(/\]\((?!https?:)([^)#]+)\)/g)].map(([, path]) => path ?? "");
  const named = [...text.matchAll(/`((?:src|test|examples|docs)\/[\w./-]*)`/g)].map(([, path]) => path ?? "");
  const folders = new URL(page, ROOT);
  for (const link of links) await expect(stat(new URL(link, folders)), link).resolves.toBeDefined();
  for (const path of named) await expect(stat(new URL(path, ROOT)), path).resolves.toBeDefined();
});

test("all metrics that the pages name exist", async () => {
  const source = (await read("src/actors/metrics.ts")) + (await read("src/object/metrics.ts"));
  for (const page of PAGES) {
    for (const [name] of (await read(page)).matchAll(/flotilla_\w+/g)) expect(source).toContain(`"${name}"`);
  }
});

test("docs/reference/benchmarks.md names every benchmark, and no other", async () => {
  const named = [...(await read("docs/reference/benchmarks.md")).matchAll(/^\| `(\w+)` +\|/gm)].map(([, name]) => name);
  const { BENCHES } = await import("../src/cli/bench/benches.ts");
  expect(named).toEqual(BENCHES.map(({ name }) => name));
});

test("every benchmark has a script in bench", async () => {
  const { BENCHES } = await import("../src/cli/bench/benches.ts");
  for (const { name } of BENCHES) expect(await read(`bench/${name}.ts`)).toContain(`await runAlone("${name}")`);
});
