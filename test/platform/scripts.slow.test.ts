import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, expect, test } from "vitest";
import { smallCheckout } from "../package/small-checkout.ts";

const SCRIPTS = fileURLToPath(new URL("../../scripts", import.meta.url));

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "flotilla-scripts-"));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

/** Gives a script the paths of Windows. Only that script gets them, since the module loader needs the real ones. */
const AS_ON_WINDOWS = String.raw`
import { win32 } from "node:path";
export const { isAbsolute, relative, sep } = win32;
process.cwd = () => "C:\\code\\flotilla";
`;

test.each([
  ["C:\\code\\flotilla", false],
  ["C:\\code\\flotilla\\test", false],
  ["c:\\Code\\Flotilla", false],
  ["C:\\code\\flotilla-app", true],
  ["C:\\code", true],
  ["D:\\code\\flotilla", true],
])("with the paths of Windows, an install in %s builds the package: %s", (from, builds) => {
  const { write } = smallCheckout(root);
  write("scripts/windows.mjs", AS_ON_WINDOWS);
  write(
    "scripts/builds/is-within.mjs",
    readFileSync(join(SCRIPTS, "builds/is-within.mjs"), "utf8").replace("node:path", "../windows.mjs"),
  );
  const { stderr } = spawnSync(process.execPath, ["scripts/prepare.mjs"], {
    cwd: root,
    env: { npm_lifecycle_event: "prepare", INIT_CWD: from },
    encoding: "utf8",
  });
  // The folder has no compiler, so an attempt to build ends with a message.
  expect(stderr).toEqual(builds ? expect.stringContaining("Cannot build flotilla from source") : "");
});

test("the page is built when the path of its script has a link in it", () => {
  symlinkSync(SCRIPTS, join(root, "scripts"), "junction");
  mkdirSync(join(root, "tools/page"), { recursive: true });
  spawnSync(process.execPath, [join(root, "scripts/bundle-page.mjs"), root]);
  expect(readFileSync(join(root, "tools/page/page.html"), "utf8")).toContain("<script");
});
