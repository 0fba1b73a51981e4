import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { backup, Supervisor } from "../../../src/index.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";

test("a temporary folder that fails costs only the stores that need a copy, and they are not blamed", async () => {
  const folder = temporaryFolder();
  const [directory, file] = [join(folder, "data"), join(folder, "backup")];
  const cluster = await Supervisor.start({ directory });
  await Promise.all(cluster.peers.map((peer) => peer.start()));
  await cluster.stop();
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const name of ["TMPDIR", "TEMP"]) vi.stubEnv(name, join(folder, "missing"));
  const advice = expect.stringContaining("Set TMPDIR");

  rmSync(join(directory, "p1", "lock.mdb"));
  expect((await backup(directory, file)).skipped).toEqual([{ peer: "p1", problem: advice }]);

  rmSync(join(directory, "p2", "lock.mdb"));
  for (const salvage of [false, true]) {
    const failure = { code: "ERR_STORAGE_FAILED", message: advice };
    await expect(backup(directory, file, { overwrite: true, salvage })).rejects.toMatchObject(failure);
  }
  vi.unstubAllEnvs();
  expect(await backup(directory, file, { overwrite: true })).not.toHaveProperty("skipped");
});
