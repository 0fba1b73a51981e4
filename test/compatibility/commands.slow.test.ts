import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { command } from "../built/command.ts";
import { folderOf, keep, unpack, versionsWith } from "./versions.ts";

let folder: string;
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "flotilla-promises-test-"));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Runs a command. @returns its output. @throws if it fails. */
async function flotilla(args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [command(), ...args], { cwd: folder });
  return stdout;
}

describe.each(versionsWith("bench.json"))("the files of %s", (version) => {
  test("bench draws its results", () =>
    keep("stored", version, async () => {
      await flotilla(["bench", "--from", join(folderOf(version), "bench.json"), "--report", "report"]);
      expect(readFileSync(join(folder, "report/index.html"), "utf8")).toContain("first commit");
    }));

  test("inspect and rebuild work on its directories", () =>
    keep("stored", version, async () => {
      unpack(version, "memory-stopped", join(folder, "cluster"));
      await flotilla(["rebuild", "cluster", "p2"]);
      const { stores } = JSON.parse(await flotilla(["inspect", "cluster", "--entries", "85..", "--json"]));
      expect(stores).toMatchObject([{ sound: true }, { sound: true }, { sound: true }]);
      expect(stores[1].entries[0]).toMatchObject({ index: 85, command: { op: "put" } });
    }));
});
