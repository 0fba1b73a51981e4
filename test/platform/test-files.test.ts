import { expect, test, vi } from "vitest";
import { sharingTests } from "../built/isolation.ts";
import { pathsOf, testFiles } from "../built/test-files.ts";

vi.mock("node:path", async (original) => ({ ...(await original<typeof import("node:path")>()).win32 }));
vi.mock("node:fs", () => ({
  readdirSync: () => ["raft", "raft\\log\\a.test.ts", "tools\\lab\\b.test.ts"],
  existsSync: () => true,
  readFileSync: () => "",
}));

test("with the paths of Windows, the globs that select tests have forward slashes", () => {
  expect(testFiles("C:\\code")).toEqual(["test/raft/log/a.test.ts", "test/tools/lab/b.test.ts"]);
  expect(pathsOf({ raft: "log/a", "": "tools/lab/b" })).toEqual(testFiles("C:\\code"));
  expect(sharingTests("C:\\code")).toEqual(["test/raft/log/a.test.ts"]);
});
