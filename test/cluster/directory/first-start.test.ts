import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";
import { DISCARD_STEPS, discardStep, isUnused } from "../../../src/cluster/directory/discard.ts";
import { newIdentity, withPeer, withRecord } from "../../../src/cluster/directory/identity.ts";
import { readIdentity, writeIdentity } from "../../../src/cluster/directory/identity-file.ts";
import { restore, Supervisor } from "../../../src/index.ts";
import { allUp, raftError, startCluster, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { emptyDirectories, get, put } from "../../actors/fixtures/directories.ts";

const machine = new URL("../../actors/fixtures/throws-when-made.ts", import.meta.url);
const namesIn = (root: string) => fs.readdirSync(root, { recursive: true, encoding: "utf8" }).sort();

async function refuse(options: object): Promise<void> {
  expect(await raftError(Supervisor.start({ machine, ...options }))).toMatchObject({ code: "ERR_MACHINE_MODULE" });
}

describe("a refused first start", () => {
  test.each([{}, { attach: true }, { durability: "process" }])("removes the folders that it made: %o", async (more) => {
    const root = temporaryFolder();
    await refuse({ directory: join(root, "new", "data"), ...more });
    expect(namesIn(root)).toEqual([]);
  });

  test("keeps the files and the folders that existed", async () => {
    const directory = temporaryFolder();
    fs.mkdirSync(join(directory, "p2"));
    fs.writeFileSync(join(directory, "notes"), "");
    await refuse({ directory });
    expect(namesIn(directory)).toEqual(["notes", "p2"]);
  });

  test.each([{}, { attach: true, durability: "process" }])("leaves directories empty: %o", async (more) => {
    const directories = emptyDirectories();
    await refuse({ directories, ...more });
    expect(namesIn(dirname(directories[0]))).toEqual(["a", "b", "c"]);
  });

  test("removes the stores of a minority that has started", async () => {
    const directories = emptyDirectories();
    const options = { claim: join(temporaryFolder(), "claim") };
    await refuse({ directories, machine: { module: new URL("./fixtures/made-once.ts", import.meta.url), options } });
    expect(namesIn(dirname(directories[0]))).toEqual(["a", "b", "c"]);
  });

  test("keeps a restored cluster, and one that it has not created", async () => {
    const [restored, unused, other] = emptyDirectories();
    const original = await startCluster({ peers: 1 });
    await put(original, "kept");
    await original.backup(join(other, "backup"));
    await restore(join(other, "backup"), restored, { peers: 1 });
    writeIdentity(unused, newIdentity(["p1"]));
    for (const directory of [restored, unused]) {
      const { cluster } = readIdentity(directory);
      await refuse({ directory, peers: 1 });
      await refuse({ directories: [directory] });
      expect(readIdentity(directory).cluster).toBe(cluster);
    }
    expect(await get(await startCluster({ directory: restored, peers: 1 }))).toBe("kept");
  });
});

test("a cluster is in use once a majority is born, or the members have changed", () => {
  const one = withRecord(newIdentity(["p1", "p2", "p3"]), "p1", { born: true });
  const grown = withPeer(one, "p4", { store: "", born: false });
  expect([one, withRecord(one, "p2", { born: true }), grown].map(isUnused)).toEqual([true, false, false]);
});

// The stores are those of a cluster that has run twice, so all are born, and have watermarks beyond a new store's.
test.each([3, 4, 8])("directories start after a removal that ends with the operation %i", async (count) => {
  const directories = emptyDirectories();
  for (let run = 0; run < 2; run++) {
    const supervisor = await startCluster({ directories });
    await allUp(supervisor);
    await supervisor.stop();
  }
  const copies = directories.map((path) => ({
    path,
    copy: ["p1", "p2", "p3"].reduce((copy, id) => withRecord(copy, id, { born: false }), readIdentity(path)),
  }));
  const operations = DISCARD_STEPS.flatMap((step) => copies.map((one) => ({ step, ...one })));
  for (const { step, path, copy } of operations.slice(0, count)) discardStep(step, path, copy, new Set(["p1", "p3"]));
  // The next step begins with the data file.
  if (count === 3) fs.rmSync(join(directories[0], "p1", "data.mdb"));
  const supervisor = await startCluster({ directories });
  await allUp(supervisor);
  await put(supervisor, "accepted");
});
