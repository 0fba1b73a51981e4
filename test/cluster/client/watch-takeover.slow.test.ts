import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { KvClient } from "../../../src/cluster/kv/client.ts";
import { Supervisor } from "../../../src/index.ts";
import { PATIENT, raftError } from "../../actors/fixtures/cluster.ts";

it("a watch of an attached process waits through a takeover, and ends with that process's stop", async () => {
  const directory = await mkdtemp(join(tmpdir(), "flotilla-watch-"));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  await using owner = await Supervisor.start({ peers: 1, directory, attach: true });
  await using attached = await Supervisor.start({ peers: 1, directory, attach: true });
  const sizes = attached.watch({ op: "size" });
  expect((await sizes.next()).value).toBe(0);
  await new KvClient(owner).put("a", 1, PATIENT);
  expect((await sizes.next()).value).toBe(1);
  const next = sizes.next();
  await owner.stop();
  await new KvClient(attached).put("b", 1, PATIENT);
  expect((await next).value).toBe(2);
  const stopped = raftError(sizes.next());
  await attached.stop();
  expect(await stopped).toMatchObject({ code: "ERR_STOPPED" });
});
