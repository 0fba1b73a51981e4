import { fork } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, it, vi } from "vitest";
import { backup, Supervisor } from "../../../src/index.ts";
import { temporaryFolder } from "../../storage/fixtures/stores.ts";

// Sound stores, and a process that fails to read them.

vi.mock("node:child_process", async (original) => {
  const actual = await original<typeof import("node:child_process")>();
  return { ...actual, fork: vi.fn(actual.fork) };
});
const actual = await vi.importActual<typeof import("node:child_process")>("node:child_process");

const folder = temporaryFolder();
const [directory, target] = [join(folder.path, "data"), join(folder.path, "backup")];
beforeAll(async () => {
  await using supervisor = await Supervisor.start({ directory });
  await supervisor.propose({ op: "put", key: "k", value: "v" }, { timeoutMs: 60_000 });
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.mocked(fork).mockReset();
});
afterAll(folder.remove);

/** The next reader runs this program instead. Those after it work. */
function replaceReader(code: string): void {
  const program = join(folder.path, "reader.cjs");
  writeFileSync(program, code);
  vi.mocked(fork).mockImplementationOnce((_, options) => actual.fork(program, options as object));
}

it.each([
  ["never begins", "process.exit(3)", "(exit code 3) before it began"],
  ["answers nonsense", "process.send({ flotilla: 42 }); process.on('message', () => {})", "invalid message: 42"],
])("a reader that %s fails a backup, which neither blames nor skips a store", async (_, code, text) => {
  for (const salvage of [false, true]) {
    replaceReader(code);
    const failure = { code: "ERR_STORAGE_FAILED", message: expect.stringContaining(text) };
    await expect(backup(directory, target, { salvage })).rejects.toMatchObject(failure);
    expect(existsSync(target)).toBe(false);
  }
});

it("a single executable is refused by name, and starts no copy of itself", async () => {
  const { getBuiltinModule } = process;
  vi.spyOn(process, "getBuiltinModule").mockImplementation((id: string) =>
    id === "node:sea" ? { isSea: () => true } : getBuiltinModule(id),
  );
  const failure = { code: "ERR_BUNDLED", message: expect.stringMatching(/single executable.*verify: false/) };
  await expect(backup(directory, target)).rejects.toMatchObject(failure);
  expect(fork).not.toHaveBeenCalled();
  const logger = { debug() {}, info() {}, warn: vi.fn(), error() {} };
  await (await Supervisor.start({ directory: join(folder.path, "new"), peers: 1, logger })).stop();
  expect(JSON.stringify(logger.warn.mock.calls)).toMatch(/verification.*single executable/);
});

it("a process that may start no child is told which flag it lacks", async () => {
  using _ = { [Symbol.dispose]: () => Reflect.deleteProperty(process, "permission") };
  Object.assign(process, { permission: { has: (scope: string) => scope !== "child" } });
  const failure = { code: "ERR_INVALID_OPTION", message: expect.stringContaining("--allow-child-process") };
  await expect(backup(directory, target)).rejects.toMatchObject(failure);
});

it("a process whose permissions are only audited reads its stores", async () => {
  using _ = { [Symbol.dispose]: () => Reflect.deleteProperty(process, "permission") };
  using _env = { [Symbol.dispose]: () => vi.unstubAllEnvs() };
  Object.assign(process, { permission: { has: () => false } });
  vi.stubEnv("NODE_OPTIONS", "--permission-audit");
  const file = join(folder.path, "audited.backup");
  await backup(directory, file);
  expect(existsSync(file)).toBe(true);
});
