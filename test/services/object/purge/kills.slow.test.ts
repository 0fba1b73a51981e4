import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../../src/index.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { compiled } from "../../../built/compiled.ts";
import { useReusedThreads } from "../../../built/thread.ts";
import { Customer, filesWith, KEPT, keepCalling, SECRET } from "./fixtures/customers.ts";

useReusedThreads();

const DYING_APP = compiled("test/services/object/purge/fixtures/dying-app.ts");

function startOwner(...args: string[]) {
  const child = spawn(process.execPath, [DYING_APP, ...args], { stdio: ["ignore", "pipe", "inherit"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  return { ready: once(child.stdout, "data"), exited: once(child, "exit") };
}

test.each(["snapshot", "up", "added", "promoted", "transfer", "removed"])(
  "a purge that is killed at the event %s can be repeated",
  async (fatal) => {
    const directory = temporaryFolder();
    expect(await startOwner(directory, fatal, "purges").exited).toEqual([null, "SIGKILL"]);
    await using app = await open({ Customer }, { directory, peers: 1, verify: false });
    await app.purge();
    expect(filesWith(SECRET, directory)).toEqual([]);
    expect(app.supervisor.configuration).toMatchObject({ voters: [expect.any(String)], learners: [] });
    expect((await app.Customer.find("byAddress", { where: [KEPT] })).items).toHaveLength(1);
  },
);

test("an attached process purges through the owner, and continues by itself when that is killed", async () => {
  const directory = temporaryFolder();
  const { ready, exited } = startOwner(directory, "promoted");
  await ready;
  await using app = await open({ Customer }, { directory, peers: 1, attach: true });
  const endCalls = keepCalling(app);
  await app.purge();
  expect(await exited).toEqual([null, "SIGKILL"]);
  expect(filesWith(SECRET, directory)).toEqual([]);
  await endCalls();
  expect(app.cluster.supervisor?.configuration).toEqual({ voters: ["p2"], learners: [], removed: ["p1"] });
});
