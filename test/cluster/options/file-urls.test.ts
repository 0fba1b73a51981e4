import { mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { beforeEach, expect, test, vi } from "vitest";
import { asPath, asSource } from "../../../src/cli/values.ts";
import { parseOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { backup, restore, Supervisor } from "../../../src/index.ts";
import { readRecords } from "../../../src/tools/testing/index.ts";

beforeEach(() => {
  const before = process.cwd();
  const root = realpathSync(mkdtempSync(join(tmpdir(), "file urls-")));
  process.chdir(root);
  return () => {
    vi.restoreAllMocks();
    process.chdir(before);
    rmSync(root, { recursive: true });
  };
});

const url = (name: string) => pathToFileURL(name);

test.each<[string, (href: string) => unknown]>([
  ["directory", (directory) => parseOptions({ directory }).directory],
  ["directories", (href) => parseOptions({ directories: [new URL(href)] }).directories?.[0]],
  ["record", (record) => parseOptions({ record }).record],
  ["a flag", asPath],
  ["an argument", asSource],
])("%s takes a URL", (_, parse) => {
  expect(parse(url(".").href)).toBe(resolve("."));
});

test.each([new URL("s3://key:secret@bucket/data"), "file:///a%2Fb"])("%s is refused", (directory) => {
  expect(() => parseOptions({ directory })).toThrow(/^directory: expected a path(?!.*secret)/);
});

test.skipIf(process.platform === "win32")("a folder named file: is used while it holds the data", () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const directory = url("data").href;
  mkdirSync(directory, { recursive: true });
  expect(parseOptions({ directory }).directory).toBe(resolve("data"));
  writeFileSync(join(directory, "cluster.json"), "");
  expect(parseOptions({ directory }).directory).toBe(resolve(directory));
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining("Move its data"), expect.anything());

  mkdirSync("data/p1", { recursive: true });
  expect(parseOptions({ directory }).directory).toBe(resolve(directory));
  expect(warn).toHaveBeenLastCalledWith(expect.stringContaining(`${resolve("data")} has data too`), expect.anything());
  expect(parseOptions({ directory: url("data") }).directory).toBe(resolve("data"));
});

test("a supervisor and its backups take URLs and handles", async () => {
  const supervisor = await Supervisor.start({ peers: 1, directory: url("data"), record: url("records") });
  try {
    const learner = await supervisor.addPeer({ learner: true, directory: url("data") });
    await supervisor.faults.connect(learner);
    expect(await supervisor.replacePeer(supervisor.peer("p1"), { id: learner })).toBe(learner);
    expect(await supervisor.transferLeadership(learner)).toBe(learner);
  } finally {
    await supervisor.stop();
  }
  await backup(url("data").href, url("backup"));
  expect((await restore(url("backup"), url("copy"), { peers: supervisor.peers })).peers).toEqual(["p2"]);
  expect(readRecords(url("records"))).toHaveLength(2);
  expect(readdirSync(".").sort()).toEqual(["backup", "copy", "data", "records"]);
});
