import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { holderHere, type Names, readHolder } from "../../src/storage/lock/holder.ts";
import { becomeHolder, lockFile, remainHolder } from "../../src/storage/lock/lock-chain.ts";
import { temporaryFolder } from "./fixtures/stores.ts";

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
