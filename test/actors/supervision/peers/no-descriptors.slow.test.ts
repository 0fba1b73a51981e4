import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { builtUrl } from "../../../built/compiled.ts";

const APP = fileURLToPath(new URL("../../fixtures/no-descriptors.mjs", import.meta.url));

it.skipIf(process.platform === "win32")("peers that found no file descriptors start when some are free", async () => {
  const urls = ["src/index.js", "src/cluster/kv/map/durable-key-value.js"].map((file) => builtUrl() + file);
  const command = ["-c", 'ulimit -n 256 && exec "$@"', "sh", process.execPath, APP, ...urls];
  const { stdout } = await promisify(execFile)("sh", command, { timeout: 100_000 });
  expect(JSON.parse(stdout)).toEqual(["kept", "kept", "kept"]);
});
