import { fstatSync, fsyncSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, it, vi } from "vitest";
import { syncFolder } from "../../src/storage/files/sync.ts";

vi.mock("node:fs", async (original) => ({ ...(await original<typeof import("node:fs")>()), fsyncSync: vi.fn() }));

function failWith(code: string): void {
  vi.mocked(fsyncSync).mockImplementation(() => {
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
