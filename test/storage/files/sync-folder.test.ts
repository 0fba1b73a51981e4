import { fstatSync, fsyncSync, mkdirSync, openSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { syncNames } from "../../../src/storage/files/durable-files.ts";
import { syncFolder } from "../../../src/storage/files/sync.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

vi.mock("node:fs", async (original) => {
  const fs = await original<typeof import("node:fs")>();
  return { ...fs, fsyncSync: vi.fn(), openSync: vi.fn(fs.openSync) };
});

afterEach(() => void vi.resetAllMocks());

function failWith(code: string, call: typeof fsyncSync | typeof openSync = fsyncSync): void {
  vi.mocked(call).mockImplementation(() => {
    throw Object.assign(new Error(code), { code });
  });
}

it.each(["EINVAL", "EPERM", "ENOTSUP", "EISDIR"])("a file system that cannot flush folders (%s) is usable", (code) => {
  failWith(code);
  expect(() => syncFolder(tmpdir())).not.toThrow();
});

it.each(["EIO", "ENOSPC"])("a flush of a folder that fails with %s is reported, and the folder is closed", (code) => {
  failWith(code);
  expect(() => syncFolder(tmpdir())).toThrow(expect.objectContaining({ code }));
  const descriptor = vi.mocked(fsyncSync).mock.lastCall?.[0] as number;
  expect(descriptor).toBeGreaterThan(0);
  expect(() => fstatSync(descriptor)).toThrow(expect.objectContaining({ code: "EBADF" }));
});

it("a folder that cannot be opened is skipped only if access to it is denied", () => {
  failWith("EACCES", openSync);
  expect(() => syncFolder(tmpdir())).not.toThrow();
  failWith("EMFILE", openSync);
  expect(() => syncFolder(tmpdir())).toThrow("EMFILE");
});

it("the names of all nested folders are flushed, except for those of the system", () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  for (const name of ["a/b", "lost+found"]) mkdirSync(join(path, name), { recursive: true });
  syncNames(path);
  expect(vi.mocked(openSync).mock.calls.map(([folder]) => folder)).toEqual([join(path, "a/b"), join(path, "a"), path]);
});
