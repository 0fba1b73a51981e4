import { constants } from "node:os";
import { expect, it } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { isPermanent } from "../../../src/storage/files/permanent-errors.ts";

const withCode = (code: string | number) => Object.assign(new Error("no"), { code });

it.each(["EROFS", "ENOTDIR", "EISDIR", "ELOOP", "ENAMETOOLONG"] as const)(
  "%s is lasting: as a name as in Node, as a number as in LMDB, or as a cause",
  (name) => {
    // On Windows, LMDB's numbers are not those of errno.
    const codes = process.platform === "win32" ? [name] : [name, constants.errno[name]];
    for (const error of codes.map(withCode)) {
      expect(isPermanent(error)).toBe(true);
      expect(isPermanent(new RaftError("ERR_STORAGE_FAILED", "no", { cause: error }))).toBe(true);
    }
  },
);

it.each(["EACCES", "EPERM"])("%s is lasting, except on Windows, where it may mean that a file is in use", (name) => {
  expect(isPermanent(withCode(name))).toBe(process.platform !== "win32");
});

it.each(["EIO", "ENOSPC", "EMFILE", "ENOMEM", "EAGAIN", "ENOENT"])("%s is temporary", (name) => {
  expect(isPermanent(withCode(name))).toBe(false);
});

it("errors without a code, and other values, are not lasting", () => {
  for (const thrown of [undefined, "EACCES", new Error("EACCES")]) expect(isPermanent(thrown)).toBe(false);
});
