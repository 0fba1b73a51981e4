import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { Purge } from "../../../../src/cluster/client/purge.ts";
import { open } from "../../../../src/index.ts";
import { PATIENT, raftError, temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { SmallDisk, whyNoSmallDisk } from "../../../actors/fixtures/small-disk.ts";
import { problemLog } from "../../../cluster/archive/fixtures/clusters.ts";
import { Customer, filesWith, SECRET } from "./fixtures/customers.ts";

const FULL = { code: "ERR_STORAGE_FULL", message: expect.stringContaining("Free some space, and purge again") };

async function onSmallDisk(peers: number) {
  const root = join(temporaryFolder(), "disk");
  const [disk, directory] = [new SmallDisk(root, 80), join(root, "data")];
  const app = await open({ Customer }, { directory, peers, logger: problemLog().logger });
  await app.Customer.get("a", PATIENT).move(SECRET);
  await app.Customer.erase("a", PATIENT);
  return { disk, directory, app, [Symbol.asyncDispose]: () => app.stop() };
}

describe.skipIf(whyNoSmallDisk() !== undefined)("a purge on a full disk", () => {
  test.each([
    [1, "before"],
    [1, "snapshot"],
    [1, "replace"],
    [3, "added"],
    [3, "promoted"],
  ])("fails, and works once space is freed: %i peers, filled at %s", async (peers, moment) => {
    await using place = await onSmallDisk(peers);
    const { app, disk, directory } = place;
    let isFilled = false;
    const reach = (reached: string) => {
      if (reached !== moment || isFilled) return;
      isFilled = true;
      disk.fill();
    };
    void (async () => {
      for await (const event of app.supervisor.events()) if (event.type === "membership") reach(event.change);
    })();
    reach("before");
    const error = await raftError(app.purge({ ...PATIENT, onProgress: ({ step }) => reach(step) }));
    expect(error).toMatchObject({ code: FULL.code });
    disk.free();
    await app.purge(PATIENT);
    expect(filesWith(SECRET, directory)).toEqual([]);
    expect(app.supervisor.configuration).toMatchObject({ voters: { length: peers }, learners: [] });
  });

  test("fails while one of its commands waits, and while the peer is down", async () => {
    await using place = await onSmallDisk(1);
    const { app, disk } = place;
    const session = app.supervisor.session();
    const purging = Purge.run(PATIENT, { inform() {}, stallCause: () => session.stallCause }, async (purge) => {
      await purge.awaitEngine(app.supervisor.purgeStep);
      disk.fill();
      for (let id = 0; ; id++)
        await app.Customer.get(`${id}`, { ...PATIENT, signal: purge.signal }).move("here", 1_000);
    });
    expect(await raftError(purging)).toMatchObject(FULL);
    expect(await raftError(app.supervisor.purge(PATIENT))).toMatchObject(FULL);
    disk.free();
    await app.purge(PATIENT);
  });
});
