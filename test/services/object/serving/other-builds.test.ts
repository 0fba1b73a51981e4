import { expect, onTestFinished, test, vi } from "vitest";
import { RaftError } from "../../../../src/base/errors/errors.ts";
import { open } from "../../../../src/index.ts";
import { STORE_FORMAT, UPGRADE_STEP } from "../../../../src/services/object/store/protocol.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { MemoryCluster } from "../memory-cluster.ts";

const build = vi.hoisted(() => ({ VERSION: "1.0.0" }));
vi.mock("../../../../src/version.ts", () => build);

class Counter {
  static indexes = { byCount: ["count"] } as const;
  count = 0;
  add(): number {
    return ++this.count;
  }
}

test("the upgrade step is the first command, and the start fails with it", async () => {
  const cluster = new MemoryCluster();
  onTestFinished(() => cluster.store.stop());
  const propose = vi.spyOn(cluster.store, "propose");
  propose.mockRejectedValueOnce(new RaftError("ERR_STORAGE_FULL", "no room"));
  await expect(cluster.openMany({ Counter })).rejects.toMatchObject({ code: "ERR_STORAGE_FULL" });
  expect(propose.mock.calls.map(([command]) => command)).toEqual([[UPGRADE_STEP, STORE_FORMAT]]);
  await using app = await cluster.openMany({ Counter });
  expect(await app.Counter.get("a").add()).toBe(1);
});

test("a hot reload does not replace the objects of another version of flotilla", async () => {
  const options = { directory: temporaryFolder(), peers: 1 };
  await using app = await open({ Counter }, options);
  build.VERSION = "2.0.0";
  await expect(open({ Counter }, options)).rejects.toMatchObject({ code: "ERR_DIRECTORY_IN_USE" });
  expect(await app.Counter.get("a").add()).toBe(1);
});
