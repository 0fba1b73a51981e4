import { randomBytes } from "node:crypto";
import fs, { closeSync, existsSync, openSync, readSync, statSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { observeDisk } from "../../../src/storage/inspection/disk-progress.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

const MIB = 1 << 20;
const bytes = randomBytes(3 * MIB + 5);
const onAnswer = vi.fn();
let file: string;

beforeEach(() => {
  const folder = temporaryFolder();
  file = join(folder.path, "file");
  writeFileSync(file, bytes);
  const originals = Object.entries(fs).filter(([name]) => name.endsWith("Sync"));
  onTestFinished(() => {
    Object.assign(fs, Object.fromEntries(originals));
    syncBuiltinESMExports();
    return folder.remove();
  });
  observeDisk(onAnswer);
  onAnswer.mockClear();
});

it("counts every kind of operation as an answer, also one that fails", () => {
  expect(existsSync(file)).toBe(true);
  expect(() => statSync(`${file}.missing`)).toThrow("ENOENT");
  expect(onAnswer).toHaveBeenCalledTimes(2);
});

it.each([
  { length: 2 * MIB, position: 7, answers: 2 },
  { length: 2 * MIB + 1, position: null, answers: 3 },
  { length: 6 * MIB, position: 0, answers: 4 },
])("reads $length bytes at $position in $answers pieces", ({ length, position, answers }) => {
  const descriptor = openSync(file, "r");
  onTestFinished(() => closeSync(descriptor));
  const buffer = Buffer.alloc(length + 3);
  onAnswer.mockClear();
  const count = readSync(descriptor, buffer, 3, length, position);
  expect(onAnswer).toHaveBeenCalledTimes(answers);
  expect(buffer.subarray(3, 3 + count).equals(bytes.subarray(position ?? 0).subarray(0, length))).toBe(true);
});
