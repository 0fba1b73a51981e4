import { execFileSync } from "node:child_process";
import { appendFileSync, chmodSync, chownSync, copyFileSync, mkdirSync, renameSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { distrustOfFolder, readCodeFile, writeCodeFile } from "../../../../src/cluster/deploy/kept/code-file.ts";
import { withoutTexts, withTexts } from "../../../../src/cluster/deploy/kept/kept-options.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";

function written() {
  const directory = temporaryFolder();
  const folder = join(directory, "p1");
  const [file, other] = [join(folder, "code"), join(folder, "other")];
  mkdirSync(folder, 0o700);
  writeCodeFile(file, "é\ntext");
  return { directory, folder, file, other };
}

test("a file is trusted where it was written, also after its directory was moved", () => {
  const { folder, directory } = written();
  const moved = join(directory, "p2");
  renameSync(folder, moved);
  expect(readCodeFile(join(moved, "code"))).toEqual({ text: "é\ntext", distrust: undefined });
  expect(distrustOfFolder(moved)).toBeUndefined();
});

test("a copy, a link, a pipe and a damaged file are not", () => {
  const { file, other } = written();
  copyFileSync(file, other);
  expect(readCodeFile(other).distrust).toMatch(/copied/);
  symlinkSync(file, `${other}.link`);
  expect(readCodeFile(`${other}.link`).distrust).toMatch(/cannot be read/);
  execFileSync("mkfifo", [`${other}.pipe`]);
  expect(readCodeFile(`${other}.pipe`).distrust).toMatch(/damaged/);
  appendFileSync(file, "more");
  expect(readCodeFile(file)).toEqual({ text: undefined, distrust: expect.stringMatching(/damaged/) });
});

test.each(["file", "folder", "directory"] as const)("nor one whose %s others may write, or own", (part) => {
  const paths = written();
  const distrust = () => readCodeFile(paths.file).distrust ?? distrustOfFolder(paths.folder);
  for (const mode of [0o720, 0o702]) {
    chmodSync(paths[part], mode);
    expect(distrust()).toContain(`other users may write ${paths[part]} `);
  }
  chmodSync(paths[part], 0o755);
  expect(distrust()).toBeUndefined();
  if (process.geteuid?.() !== 0) return;
  chownSync(paths[part], 1234, 1234);
  expect(distrust()).toContain(`${paths[part]} belongs to the user 1234`);
});

test("options keep their shape, numbers and booleans, and take the rest from today's", () => {
  const before = { fee: 1, limits: [2, "hidden", null], keys: { hidden: true }, since: new Date(5), gone: undefined };
  const kept = JSON.stringify(withoutTexts(before));
  expect(kept).not.toMatch(/hidden|fee/);
  const today = { added: 1, limits: [3, "hidden"], keys: { hidden: false }, since: new Date(5) };
  expect(withTexts(JSON.parse(kept), today, ["const { fee, gone } = options;"])).toStrictEqual(before);
  expect(withTexts(withoutTexts(undefined), today, [])).toBeUndefined();
});

test("options may have a cycle", () => {
  const options: Record<string, unknown> = {};
  options["self"] = options;
  expect(withTexts(withoutTexts(options), options, [])).toEqual({ self: options });
});
