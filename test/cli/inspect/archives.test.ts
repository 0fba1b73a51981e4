import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { isArchive } from "../../../src/cli/archives.ts";
import { flotilla } from "../../../src/cli/commands.ts";
import { archiveInText, archiveToJson } from "../../../src/cli/inspect/archive.ts";
import type { ArchiveReport } from "../../../src/cluster/archive/inspect-archive.ts";
import { UsageError } from "../../../src/tools/text/usage-error.ts";

const root = mkdtempSync(join(tmpdir(), "flotilla-archives-test-"));
afterAll(() => rmSync(root, { recursive: true }));

function folderWith(...files: string[]): string {
  const folder = mkdtempSync(join(root, "folder-"));
  for (const file of files) {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), "");
  }
  return folder;
}

test.each([
  [["log/000000000001"], true],
  [["takeovers/000000000007", "notes.txt"], true],
  [[], false],
  [["log/app.log", "data/cluster.json"], false],
  [["log/data.mdb", "bases/data.mdb"], false],
  [["log"], false],
  [["cluster.json", "log/000000000001"], false],
])("a folder with %j is an archive: %s", (files, expected) => {
  expect(isArchive(folderWith(...files))).toBe(expected);
});

test("a URL is an archive, and a missing path is not", () => {
  expect(["s3://b/p", "S3://b", "file:///a", "gs://b"].filter((url) => !isArchive(url))).toEqual([]);
  expect([join(root, "missing"), "C:\\missing", "-"].filter(isArchive)).toEqual([]);
});

const AT = ["--at", "2026-12-24T10:15:00Z"];
const [archive, cluster, empty] = [folderWith("log/000000000001"), folderWith("cluster.json"), folderWith()];
const [file, missing] = [join(cluster, "cluster.json"), join(root, "missing")];

test.each([
  ["--at needs an archive", ["restore", "-", missing, ...AT]],
  ["--at needs an archive", ["restore", file, missing, ...AT]],
  ["--take-over needs an archive", ["restore", file, missing, "--take-over"]],
  ["--take-over needs an archive", ["restore", empty, missing, "--take-over"]],
  ["--at needs an archive", ["objects", missing, ...AT]],
  ["--at needs an archive", ["objects", cluster, ...AT]],
  ["--import is for directories", ["objects", archive, "--import", file]],
  ["--directory is for directories", ["objects", archive, "--directory", cluster]],
  ["expected one archive", ["inspect", archive, cluster]],
  ["is an archive; restore it", ["inspect", archive, "--entries", "1..2"]],
])("wrong usage says: %s", async (message, args) => {
  const error = await flotilla(args).catch((reason: unknown) => reason);
  expect(error).toBeInstanceOf(UsageError);
  expect((error as UsageError).message).toContain(message);
});

test("the report shows the gaps between the ranges", () => {
  const inspected: ArchiveReport = {
    url: "s3://b/p",
    format: 1,
    cluster: "c",
    segments: 1,
    bytes: 9,
    lastTime: 5_000,
    bases: [],
    end: 6_000,
    takeovers: [{ time: 4_000, cluster: "c", wentBack: false, previousEnd: 3_000 }],
    ambiguous: [{ from: 4_000, to: 5_000 }],
    problems: [],
    ranges: [
      { from: 1_000, to: 2_000 },
      { from: 3_000, to: undefined },
    ],
  };
  const at = (second: number) => `1970-01-01T00:00:0${second}.000Z`;
  expect(archiveInText(inspected).split("\n").slice(-7, -1)).toEqual([
    `  restorable     ${at(1)} to ${at(2)}`,
    `  gap            ${at(2)} to ${at(3)}`,
    `  restorable     ${at(3)} to ${at(6)}, where the archive ends`,
    `  ambiguous      ${at(4)} to ${at(5)}: the writer's clock was wrong`,
    `  unknown        ${at(3)} to ${at(4)}: the old writer sent nothing more`,
    `  takeover       ${at(4)}, by cluster c`,
  ]);
  expect(JSON.parse(archiveToJson(inspected))).toMatchObject({
    gaps: [{ from: at(2), to: at(3) }],
    end: at(6),
    takeovers: [{ previousEnd: at(3) }],
  });
});
