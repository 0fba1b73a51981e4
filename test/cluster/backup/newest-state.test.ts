import { expect, test, vi } from "vitest";
import { ClusterStores } from "../../../src/cluster/backup/cluster-stores.ts";
import { readStoredLog } from "../../../src/cluster/backup/stored-logs.ts";
import { findCluster } from "../../../src/cluster/directory/stored-cluster.ts";
import { startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";

vi.mock("../../../src/cluster/backup/stored-logs.ts", { spy: true });

test("of logs that grow while they are read, the one with the newest state is chosen, unless it lags", async () => {
  const directory = temporaryFolder();
  await (await startCluster({ directory, peers: 3, durability: "process" })).stop();
  const choose = async () =>
    (await new ClusterStores(async () => findCluster([directory]), undefined).choose(false)).best;
  const stored = await choose();
  const choiceAmong = async (lastIndexOf: (id: string) => number) => {
    vi.mocked(readStoredLog).mockImplementation(async (_, { id }) => ({
      ...stored,
      id,
      stateIndex: id === "p1" ? 50 : 40,
      lastIndex: lastIndexOf(id),
    }));
    return (await choose()).id;
  };
  let lastIndex = 60;
  expect(await choiceAmong(() => lastIndex++)).toBe("p1");
  expect(await choiceAmong((id) => (id === "p3" ? 61 : 60))).toBe("p3");
});
