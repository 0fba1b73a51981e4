import { realpathSync } from "node:fs";
import { expect, it, onTestFinished, vi } from "vitest";
import { startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { inTime } from "./fixtures/in-time.ts";

const machine = new URL("./fixtures/resident.ts", import.meta.url);

async function visit() {
  const cluster = await startCluster({ peers: 1, machine, reuseThreads: true, durability: "process" });
  await cluster.propose(null);
  const seen = (await cluster.query(null)) as { threadId: number; instances: number };
  await cluster.stop();
  return seen;
}

it("the next cluster gets the thread, with a new instance and the current environment", async () => {
  const [cwd, folder] = [process.cwd(), realpathSync(temporaryFolder())];
  onTestFinished(() => {
    process.chdir(cwd);
    vi.unstubAllEnvs();
  });
  await inTime(async () => {
    vi.stubEnv("RESIDENT", "first");
    process.chdir(cwd);
    const { threadId, instances } = await visit();

    vi.stubEnv("RESIDENT", "second");
    process.chdir(folder);
    expect(await visit()).toEqual({ threadId, instances: instances + 1, count: 1, variable: "second", cwd: folder });

    vi.stubEnv("RESIDENT", undefined);
    expect(await visit()).toMatchObject({ threadId, count: 1, variable: null });
  });
});
