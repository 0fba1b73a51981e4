import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, vi } from "vitest";
import { simulateSeeds } from "../../../src/cli/simulate/command.ts";
import { UsageError } from "../../../src/tools/text/usage-error.ts";

it.each([
  ["--seeds 5..4", '--seeds: expected a range such as 1..100, got "5..4"'],
  ["--seeds all", '--seeds: expected a range such as 1..100, got "all"'],
  ["--for ever", '--for: expected a time such as 500ms, 90s or 10m, got "ever"'],
  ["--for 0ms", "simulate: forMs: expected a number of milliseconds from 1 to 86400000, got 0"],
  ["--until never", '--until: expected a time such as 500ms, 90s or 10m, got "never"'],
  [
    "--seeds 1..1 --until 2m",
    "reduction.untilMs: expected a number of milliseconds from 1 to forMs, which is 60000, got 120000",
  ],
  ["--peers 8", '--peers: expected a number from 1 to 7, got "8"'],
  ["--keep first", '--keep: expected indexes such as 0,4, or none, got "first"'],
  ["--machine nowhere.ts", '--machine: there is no file "nowhere.ts"'],
  ["--commands nowhere.ts", '--commands: there is no file "nowhere.ts"'],
  ["--from-commands nowhere.ts", '--from-commands: there is no file "nowhere.ts"'],
  ["--quiet", "reduction: expected a single seed with it, got [ 1, 100 ]"],
])("simulate %s is refused", async (args, message) => {
  const error: unknown = await simulateSeeds(args.split(" ")).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(UsageError);
  expect((error as Error).message).toBe(message);
});

it.each(["no/such/folder/a.html", "nowhere/", "test", "package.json/a.html"])(
  "--page %s is refused before the search",
  async (path) => {
    const error: unknown = await simulateSeeds(["--seeds", "1..1000000", "--page", path]).catch((thrown) => thrown);
    expect(error).toBeInstanceOf(UsageError);
    expect((error as Error).message).toContain(`"${path}"`);
  },
);

it("simulate --page writes the first failure as a page, which a run that passes deletes", async () => {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-simulate-test-"));
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  try {
    const file = join(folder, "failure.html");
    const machine = ["--machine", "test/tools/testing/simulator/fixtures/tickets.ts"];
    expect(
      await simulateSeeds(["--seeds", "1..200", "--for", "10s", "--threads", "0", ...machine, "--page", file]),
    ).toBe(1);
    const printed = write.mock.calls.join("");
    const command = /^ {2}(flotilla simulate .*)$/m.exec(printed)?.[1];
    expect(await readFile(file, "utf8")).toContain(`"command":"${command}"`);
    expect(printed).toContain(file);

    const pass = () => simulateSeeds(["--seeds", "1", "--for", "100ms", "--threads", "0", "--page", file]);
    write.mockClear();
    expect(await pass()).toBe(0);
    expect(write.mock.calls.join("")).toContain(file);
    expect([await pass(), await readdir(folder)]).toEqual([0, []]);
    await writeFile(file, "no page");
    expect([await pass(), await readFile(file, "utf8")]).toEqual([0, "no page"]);
  } finally {
    write.mockRestore();
    await rm(folder, { recursive: true });
  }
});

it("simulate --json prints the results", async () => {
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  try {
    expect(await simulateSeeds(["--seeds", "1..2", "--for", "500ms", "--threads", "0", "--json"])).toBe(0);
    const report = JSON.parse(String(write.mock.calls[0]?.[0]));
    expect(report).toMatchObject({ seeds: 2, failures: [] });
    expect(report.seconds).toBeGreaterThan(1);
  } finally {
    write.mockRestore();
  }
});
