import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, sep } from "node:path";
import { fileURLToPath } from "node:url";
import type { Mutated, Sources } from "./mutate.ts";
import { tokenize } from "./tokens.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const TSC = join(ROOT, "node_modules/typescript/bin/tsc");
/** The modules with which mutants of replicated objects are simulated, by the first words of their names. */
export const OBJECT_FIXTURES: Readonly<Record<string, string>> = {
  objects: "test/services/object/fixtures/accounts.ts",
  "many objects": "test/services/object/fixtures/bank.ts",
  tasks: "test/tools/testing/simulator/fixtures/shop.ts",
};

/** Reads all of `src`. */
export function readSources(): Sources {
  const files = readdirSync(join(ROOT, "src"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts"))
    .map((name) => `src/${name.replaceAll(sep, "/")}`);
  return new Map(files.map((file) => [file, tokenize(readFileSync(join(ROOT, file), "utf8"))]));
}

/** Copies the source to `folder`, and writes these files over it. */
export function plant(files: readonly Mutated[], folder: string): void {
  mkdirSync(folder, { recursive: true });
  for (const path of ["src", "package.json", "tsconfig.json", ...Object.values(OBJECT_FIXTURES)])
    cpSync(join(ROOT, path), join(folder, path), { recursive: true });
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  for (const { file, source } of files) writeFileSync(join(folder, file), source);
}

/**
 * Type-checks mutants. One that uses a name which no longer exists would crash, and the simulator would seem to have
 * found its bug. Each is written next to its original, so that one run of the compiler checks them all.
 * @returns the compiler's errors for each mutant.
 */
export function compileErrors(mutants: readonly Mutated[]): string[][] {
  const copies = mutants.map(({ file, source }, at) => ({ file: file.replace(/\.ts$/, `.mutant-${at}.ts`), source }));
  const folder = mkdtempSync(join(tmpdir(), "flotilla-mutants-"));
  try {
    plant(copies, folder);
    const config = { extends: "./tsconfig.json", include: [], files: copies.map(({ file }) => file) };
    writeFileSync(join(folder, "mutants.json"), JSON.stringify(config));
    const { status, stdout, stderr } = spawnSync(process.execPath, [TSC, "-p", "mutants.json", "--pretty", "false"], {
      cwd: folder,
      encoding: "utf8",
    });
    const lines = stdout.split("\n");
    const errors = copies.map(({ file }) => lines.filter((line) => line.startsWith(`${file}(`)));
    if (status !== 0 && errors.flat().length === 0) throw new Error(`tsc failed: ${stdout}${stderr}`);
    return errors;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
