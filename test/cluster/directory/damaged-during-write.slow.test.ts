import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { writeBesideStore } from "../../../src/cluster/directory/beside-store.ts";
import { newIdentity } from "../../../src/cluster/directory/identity.ts";
import { LockedDirectory } from "../../../src/cluster/directory/locked-directory.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";

vi.mock("../../../src/cluster/directory/beside-store.ts", { spy: true });

test("a cluster.json that is damaged while its spares are written is written again", async () => {
  const path = temporaryFolder();
  const file = join(path, "cluster.json");
  const directory = new LockedDirectory(path, "disk");
  await directory.take({ orEmpty: true });
  onTestFinished(() => directory.drop());
  const identity = newIdentity(["p1"]);
  await directory.write(identity);
  mkdirSync(join(path, "p1"), { recursive: true });
  vi.mocked(writeBesideStore).mockImplementationOnce((folder, name, text) => {
    writeFileSync(join(folder, name), text);
    writeFileSync(file, "{");
    return true;
  });
  await directory.write({ ...identity, began: ["p1"] });
  expect(readFileSync(file, "utf8")).toBe("{");
  await expect.poll(() => readFileSync(file, "utf8")).toContain(identity.cluster);
});
