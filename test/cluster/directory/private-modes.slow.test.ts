import { chmodSync, mkdirSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { modeInside } from "../../../src/base/system/private-modes.ts";
import { rebuildPeers } from "../../../src/cluster/backup/rebuild.ts";
import { restore } from "../../../src/index.ts";
import { allUp, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";

const withModes = test.skipIf(process.platform === "win32");
const modeOf = (...path: string[]) => statSync(join(...path)).mode & 0o777;

test.each([
  ["700", "700"],
  ["755", "700"],
  ["1777", "700"],
  ["750", "750"],
  ["775", "770"],
  ["2770", "770"],
  ["777", "777"],
])("a folder inside a directory with the mode %s gets %s", (outer, inner) => {
  expect(modeInside(Number.parseInt(outer, 8)).toString(8)).toBe(inner);
});

withModes("what is new is private, and an existing directory keeps its mode", async () => {
  const root = temporaryFolder();
  const at = (name: string) => join(root, name);
  await using cluster = await startCluster({ directory: at("data"), archive: at("archive"), record: at("records") });
  await allUp(cluster);
  await cluster.propose({ op: "put", key: "k", value: 1 });
  await cluster.backup(at("backup"));
  await cluster.stop();
  await restore(at("backup"), at("restored"));
  for (const folder of ["data", "archive", "records", "restored"]) expect(modeOf(root, folder), folder).toBe(0o700);
  const recordings = readdirSync(at("records")).map((name) => join("records", name));
  for (const file of ["backup", ...recordings]) expect(modeOf(root, file), file).toBe(0o600);

  mkdirSync(at("existing"));
  chmodSync(at("existing"), 0o755);
  await restore(at("backup"), at("existing"));
  rmSync(at("existing/p3"), { recursive: true });
  await rebuildPeers(at("existing"), ["p3"]);
  expect(["", "p1", "p2", "p3"].map((name) => modeOf(root, "existing", name))).toEqual([0o755, 0o700, 0o700, 0o700]);
});

withModes("a directory and an archive that were made for a group stay shared", async () => {
  const [directory, archive] = [temporaryFolder(), temporaryFolder()];
  for (const folder of [directory, archive]) chmodSync(folder, 0o2770);
  await using cluster = await startCluster({ directory, archive, peers: 1 });
  await cluster.archived({ timeoutMs: 60_000 });
  const control = join(temporaryFolder(), "under the same umask");
  mkdirSync(control, 0o770);
  expect([modeOf(directory, "p1"), modeOf(archive, "log")]).toEqual([modeOf(control), modeOf(control)]);
});
