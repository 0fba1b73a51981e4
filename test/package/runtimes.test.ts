import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { afterEach, expect, it, vi } from "vitest";
import { checkRuntime } from "../../src/base/runtime.ts";
import { compiled } from "../built/compiled.ts";

// Other runtimes are simulated by their entries in `process.versions`.

const REFUSAL = "Deno 2.9.6 cannot run flotilla's threads: use Node.js 20.19 or later, or Bun 1.4 or later";

function asDeno(...args: string[]): Promise<{ stdout: string }> {
  const preload = 'data:text/javascript,process.versions.deno = "2.9.6"';
  return promisify(execFile)(process.execPath, ["--import", preload, ...args]);
}

function built(module: string): string {
  return compiled(`src/${module}.ts`);
}

function pretendBun(bun: string): void {
  vi.spyOn(process, "versions", "get").mockReturnValue({ ...process.versions, bun });
}

afterEach(() => {
  vi.restoreAllMocks();
});

it.each(["0.8.1", "1.3.14"])("Bun %s is refused", (version) => {
  pretendBun(version);
  expect(checkRuntime).toThrow(`Bun ${version} cannot run flotilla's threads`);
});

it.each(["1.4.0", "1.10.2", "2.0.0-canary.1"])("Bun %s is accepted", (version) => {
  pretendBun(version);
  expect(checkRuntime).not.toThrow();
});

it.each(["arm", "ia32"])("a 32-bit Node.js is refused (%s)", (arch) => {
  vi.spyOn(process, "arch", "get").mockReturnValue(arch as NodeJS.Architecture);
  expect(checkRuntime).toThrow(`need a 64-bit Node.js, and this one is 32-bit (${arch})`);
});

it.each(["arm64", "x64"])("a 64-bit Node.js is accepted (%s)", (arch) => {
  vi.spyOn(process, "arch", "get").mockReturnValue(arch as NodeJS.Architecture);
  expect(checkRuntime).not.toThrow();
});

it.each(["index", "storage/index", "services/etcd/index", "services/hosts/index", "tools/testing/index"])(
  "importing %s under Deno fails with the reason",
  async (module) => {
    await expect(asDeno(built(module))).rejects.toThrow(`Error: ${REFUSAL}\n`);
  },
);

it("the algorithm alone can be imported under Deno", async () => {
  await expect(asDeno(built("raft/index"))).resolves.toMatchObject({ stderr: "" });
});

it("the command prints only the reason under Deno", async () => {
  const failure = { code: 1, stdout: "", stderr: `flotilla: ${REFUSAL}\n` };
  await expect(asDeno(built("cli/main"), "demo")).rejects.toMatchObject(failure);
});
