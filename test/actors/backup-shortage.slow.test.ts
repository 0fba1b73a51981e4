import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { builtUrl } from "../built/compiled.ts";
import { temporaryFolder } from "./fixtures/cluster.ts";

const APP = fileURLToPath(new URL("./fixtures/backup-without-descriptors.mjs", import.meta.url));

it.skipIf(process.platform === "win32")("backups and restores work after a shortage of file descriptors", async () => {
  const args = [APP, `${builtUrl()}src/index.js`, temporaryFolder()];
  const command = ["-c", 'ulimit -n 256 && exec "$@"', "sh", process.execPath, ...args];
  const { stdout } = await promisify(execFile)("sh", command, { timeout: 100_000 });
  expect(JSON.parse(stdout)).toEqual(Array(4).fill(["ERR_STORAGE_FAILED", "done"]).flat());
});
