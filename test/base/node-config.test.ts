import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { configFileOf, flagsInConfig } from "../../src/base/system/node-config.ts";
import { temporaryFolder } from "../storage/fixtures/stores.ts";

function saved(config: object): string {
  const folder = temporaryFolder();
  onTestFinished(folder.remove);
  const path = join(folder.path, "node.config.json");
  writeFileSync(path, JSON.stringify(config));
  return path;
}

it.each([
  [["--no-warnings"], undefined],
  [["--experimental-default-config-file", "--no-warnings"], "node.config.json"],
  [["--experimental-config-file", "a b.json"], "a b.json"],
  [["-C", "x", "--experimental-config-file=a=b.json"], "a=b.json"],
  [["--config-file=other.json"], "other.json"],
])("%j names the file %s", (execArgv, path) => {
  expect(configFileOf(execArgv)).toBe(path);
});

it("each kind of value becomes flags", () => {
  const nodeOptions = { conditions: ["a", "b"], import: "./a.js", "trace-warnings": true, addons: false };
  const flags = ["--conditions=a", "--conditions=b", "--import=./a.js", "--trace-warnings"];
  expect(flagsInConfig(saved({ nodeOptions }), 26, false)).toEqual([...flags, "--no-addons"]);
});

it("the section `permission` counts if Node.js has applied it", () => {
  const path = saved({ permission: { "allow-fs-read": ["*"], "allow-worker": true } });
  expect(flagsInConfig(path, 26, true)).toEqual(["--permission", "--allow-fs-read=*", "--allow-worker"]);
  expect(flagsInConfig(path, 26, false)).toEqual([]);
});

it("of several configurations, that of the running version counts", () => {
  const configs = [24, 26, 28].map((nodeVersion) => ({
    nodeVersion,
    config: { nodeOptions: { conditions: `v${nodeVersion}` } },
  }));
  expect(flagsInConfig(saved({ configs }), 26, false)).toEqual(["--conditions=v26"]);
  expect(flagsInConfig(saved({ configs }), 27, false)).toEqual([]);
});

/** `appFlags` in a process that was started with these flags. */
async function startedWith(execArgv: string[], permission?: object) {
  const emitWarning = vi.fn();
  vi.resetModules();
  vi.stubGlobal("process", { ...process, execArgv, permission, emitWarning, env: {} });
  const { appFlags } = await import("../../src/base/system/app-flags.ts");
  return { appFlags, warnings: () => emitWarning.mock.calls.map(([message]) => message) };
}
afterEach(() => void vi.unstubAllGlobals());

it("the command line overrides the file", async () => {
  const path = saved({ nodeOptions: { conditions: "a", import: "tsx" } });
  const { appFlags, warnings } = await startedWith([`--config-file=${path}`, "-C", "b"]);
  expect(appFlags()).toEqual({ common: ["--conditions=a", "-C", "b"], preloads: ["--import=tsx"] });
  expect(warnings()).toEqual([]);
});

it("the paths that a thread may access do not move with the working directory", async () => {
  const flags = ["--permission", "--allow-fs-read=*", "--allow-fs-write=./data/*", "--allow-fs-read", "lib", "-C", "x"];
  const [data, lib] = [resolve("data/*"), resolve("lib")];
  const { appFlags } = await startedWith(flags, {});
  process.cwd = () => "/";
  expect(appFlags().common).toEqual([...flags.slice(0, 2), `--allow-fs-write=${data}`, flags[3], lib, "-C", "x"]);
});

it.each([
  ["--config-file=/missing/node.config.json", "configuration file /missing/node.config.json cannot be read"],
  ["--frozen-intrinsics", "--frozen-intrinsics does not apply"],
])("%s is warned of once", async (flag, text) => {
  const { appFlags, warnings } = await startedWith([flag]);
  appFlags();
  appFlags();
  expect(warnings()).toEqual([expect.stringContaining(text)]);
});

it.each([[["--config-file=/missing/node.config.json"]], [[]]])(
  "no thread escapes permissions whose flags are not among %j",
  async (execArgv) => {
    const { appFlags } = await startedWith(execArgv, {});
    expect(appFlags).toThrow("would run without --permission");
  },
);
