import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { afterEach, expect, it, vi } from "vitest";
import { checkRuntime } from "../../src/base/system/runtime.ts";
import { compiled } from "../built/compiled.ts";

const REFUSAL = "flotilla's stores need a 64-bit Node.js, and this one is 32-bit (ia32): install a 64-bit build";

function with32Bits(...args: string[]): Promise<{ stdout: string }> {
  const preload = 'data:text/javascript,Object.defineProperty(process, "arch", { value: "ia32" })';
  return promisify(execFile)(process.execPath, ["--import", preload, ...args]);
}

function built(module: string): string {
  return compiled(`src/${module}.ts`);
}

afterEach(() => {
  vi.restoreAllMocks();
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
  "importing %s with 32 bits fails with the reason",
  async (module) => {
    await expect(with32Bits(built(module))).rejects.toThrow(`Error: ${REFUSAL}\n`);
  },
);

it("the algorithm alone can be imported with 32 bits", async () => {
  await expect(with32Bits(built("raft/index"))).resolves.toMatchObject({ stderr: "" });
});

it("the command prints only the reason with 32 bits", async () => {
  const failure = { code: 1, stdout: "", stderr: `flotilla: ${REFUSAL}\n` };
  await expect(with32Bits(built("cli/main"), "demo")).rejects.toMatchObject(failure);
});
