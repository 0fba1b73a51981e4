import { spawnSync } from "node:child_process";
import { linkSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { holderHere, type Names, readHolder, silenceTimeoutOf } from "../../../src/storage/lock/holder.ts";
import { becomeHolder, lockFile, remainHolder } from "../../../src/storage/lock/lock-chain.ts";
import { temporaryFolder } from "../fixtures/stores.ts";

vi.mock("node:fs", async (original) => {
  const fs = await original<typeof import("node:fs")>();
  return { ...fs, linkSync: vi.fn(fs.linkSync) };
});
vi.mock("../../../src/storage/lock/holder.ts", { spy: true });

const names = (owner: string, token: string): Names => ({ owner, token });

it("a holder does not get its directory back from a successor that has died, and may have written to it", async () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  await becomeHolder(path, () => names("first", "a"));
  await remainHolder(path, names("first", "b"));
  expect(readHolder(lockFile(path))).toMatchObject({ token: "b" });

  const { pid } = spawnSync(process.execPath, ["--version"]);
  const successor = JSON.stringify({ ...holderHere(path, names("second", "c")), pid });
  writeFileSync(lockFile(path), successor);
  await expect(remainHolder(path, names("first", "d"))).rejects.toMatchObject({ code: "ERR_DIRECTORY_IN_USE" });
  expect(readFileSync(lockFile(path), "utf8")).toBe(successor);
});

it("a silent holder keeps its directory if it writes a heartbeat just before it can see its successor", async () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const beat = (beat: string) =>
    writeFileSync(lockFile(path), JSON.stringify({ ...holderHere(path, names("first", "a")), beat }));
  beat("1");
  vi.mocked(silenceTimeoutOf).mockResolvedValueOnce(1);
  vi.mocked(linkSync).mockImplementationOnce((file, name) => {
    beat("2");
    linkSync(file, name);
  });
  await expect(becomeHolder(path, () => names("second", "b"))).rejects.toMatchObject({ code: "ERR_DIRECTORY_IN_USE" });
  expect(readHolder(lockFile(path))).toMatchObject({ owner: "first", beat: "2" });
  expect(readdirSync(path)).toEqual(["lock"]);
});

it("a holder waits for a live contender that has begun to take over, and stays if that one withdraws", async () => {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  await becomeHolder(path, () => names("first", "a"));
  const claim = join(path, ".lock-after-a");
  writeFileSync(claim, JSON.stringify(holderHere(path, names("second", "b"))));
  vi.mocked(silenceTimeoutOf)
    .mockResolvedValueOnce(Number.POSITIVE_INFINITY)
    .mockImplementationOnce(async () => {
      expect(readHolder(lockFile(path))).toMatchObject({ token: "a" });
      rmSync(claim);
      return Number.POSITIVE_INFINITY;
    });
  await remainHolder(path, names("first", "c"));
  expect(readHolder(lockFile(path))).toMatchObject({ token: "c" });
});
