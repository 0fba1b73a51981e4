import { execFileSync } from "node:child_process";
import { constants, existsSync, fdatasyncSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { JOURNAL_BYTES, JournalFile, journalBytes, journalFile } from "../../../src/storage/journal/journal-file.ts";
import { BLOCK_BYTES } from "../../../src/storage/journal/journal-format.ts";
import { mountExfat } from "../../actors/fixtures/exfat.ts";

vi.mock("node:fs", async (original) => {
  const fs = await original<typeof import("node:fs")>();
  const spied = ["openSync", "readFileSync", "writeSync", "fdatasyncSync"] as const;
  return { ...fs, ...Object.fromEntries(spied.map((name) => [name, vi.fn(fs[name])])) };
});
const actual = await vi.importActual<typeof import("node:fs")>("node:fs");

afterEach(() => void vi.resetAllMocks());

const isDirect = (flags: unknown) => typeof flags === "number" && (flags & constants.O_DIRECT) !== 0;

function fail(code: string): never {
  throw Object.assign(new Error(code), { code });
}

function openJournal(parent = tmpdir()) {
  const path = mkdtempSync(join(parent, "flotilla-journal-"));
  const file = new JournalFile(path);
  onTestFinished(() => {
    file.close();
    rmSync(path, { recursive: true });
  });
  const content = Buffer.alloc(JOURNAL_BYTES);
  /** Writes two blocks from this one on, and checks that they are flushed and that a reader sees them. */
  const write = (block: number, read = () => journalBytes(path) as Uint8Array) => {
    const [from, to] = [block * BLOCK_BYTES, (block + 2) * BLOCK_BYTES];
    vi.mocked(fdatasyncSync).mockClear();
    file.write(content.fill(block + 1, from, to), from, to);
    expect(fdatasyncSync).toHaveBeenCalledOnce();
    expect(content.equals(read())).toBe(true);
  };
  return { path, write };
}

/** Each read fills the page cache, which the next write must invalidate. */
function writeBesideReader(parent: string): void {
  const { path, write } = openJournal(parent);
  for (const block of [0, 2, 254, 1]) write(block, () => execFileSync("cat", [journalFile(path)]));
  write(5);
}

describe.runIf(process.platform === "linux")("the journal's file", () => {
  it("is written and read directly, from memory that is aligned for it", (context) => {
    const { write } = openJournal();
    const { calls, results } = vi.mocked(openSync).mock;
    const opened = results[calls.findIndex(([, flags]) => isDirect(flags))];
    if (opened?.type === "throw") return context.skip("the temporary folder has no direct I/O");
    write(3);
    expect(fdatasyncSync).toHaveBeenCalledWith(opened?.value);
    expect(readFileSync).not.toHaveBeenCalled();
  });

  it("shows each write to another process", () => writeBesideReader(tmpdir()));

  it.runIf(existsSync("/dev/shm"))("does so on tmpfs", () => writeBesideReader("/dev/shm"));

  it("does so on exFAT", (context) => {
    const disk = mountExfat();
    if (typeof disk === "string") return context.skip(disk);
    onTestFinished(() => disk.remove());
    writeBesideReader(disk.path);
  });

  it("uses the page cache if the file system refuses the flag", () => {
    vi.mocked(openSync).mockImplementation((...given) =>
      isDirect(given[1]) ? fail("EINVAL") : actual.openSync(...given),
    );
    openJournal().write(3);
  });

  describe("on a file system that accepts the flag", () => {
    function openAccepted() {
      vi.mocked(openSync).mockImplementation((path, flags) => actual.openSync(path, isDirect(flags) ? "r+" : flags));
      return openJournal();
    }

    it.each([
      ["refused", () => fail("EINVAL")],
      ["cut short", () => 512],
    ])("uses the page cache after a direct write was %s", (_, outcome) => {
      const { write } = openAccepted();
      vi.mocked(writeSync).mockImplementationOnce(outcome);
      vi.mocked(openSync).mockClear();
      for (const block of [3, 5]) write(block);
      expect(vi.mocked(openSync).mock.calls.filter(([, flags]) => flags === "r+")).toHaveLength(1);
    });

    it.each(["EIO", "ENOSPC"])("reports %s", (code) => {
      const { write } = openAccepted();
      vi.mocked(writeSync).mockImplementationOnce(() => fail(code));
      expect(() => write(3)).toThrow(code);
    });
  });
});
