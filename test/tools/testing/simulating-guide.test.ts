import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { codeBlocks } from "../../code-blocks.ts";
import { reportOf } from "./fixtures/report-of.ts";

const guide = await readFile(new URL("../../../docs/runtime/simulating.md", import.meta.url), "utf8");
const [account = "", workload = "", , model = ""] = codeBlocks(guide, /^js$/);

async function failuresOf(machineSource: string, workloadSource: string) {
  const folder = await mkdtemp(join(tmpdir(), "flotilla-guide-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const machine = join(folder, "account.mjs");
  const commands = join(folder, "commands.mjs");
  await writeFile(machine, machineSource);
  await writeFile(commands, workloadSource);
  return (await reportOf({ machine, commands, seeds: [1, 2], solo: true, threads: 0 })).failures;
}

test("the guide's account fails as the guide shows", async () => {
  const [failure] = await failuresOf(account, workload);
  expect(failure?.result.violation?.check).toBe("invariant");
  expect(guide).toContain(failure?.result.violation?.message);
  expect(guide).toContain(failure?.trace.at(-1));
});

test("the guide's model refuses that account, and accepts one that checks the balance", async () => {
  const [failure] = await failuresOf(account, `${workload}${model}delete simulation.invariant;`);
  expect(failure?.result.violation?.message).toContain("model");

  const check = 'if (op === "withdraw" && amount > this.state.balance) throw new Error("no funds");';
  expect(await failuresOf(account.replace("return (this.state.balance", `${check} $&`), workload + model)).toEqual([]);
});
