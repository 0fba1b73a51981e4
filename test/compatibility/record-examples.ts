import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { EXAMPLES, pack } from "./versions.ts";

// Records the examples of a release in place of those of the previous one; see README.md.
//
//   node test/compatibility/record-examples.ts <checkout of that release>

const [given] = process.argv.slice(2);
if (given === undefined) throw new Error("expected the path of a checkout of flotilla");
const checkout = resolve(given);
const listed = execFileSync("git", ["ls-files", "examples"], { cwd: checkout, encoding: "utf8" });

const folder = mkdtempSync(join(tmpdir(), "flotilla-promises-"));
try {
  for (const file of listed.trim().split("\n")) cpSync(join(checkout, file), join(folder, file));
  pack(folder, EXAMPLES);
} finally {
  rmSync(folder, { recursive: true });
}
