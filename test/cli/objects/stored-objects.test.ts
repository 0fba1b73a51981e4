import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { open } from "../../../src/index.ts";
import { objectLines } from "../../../src/services/object/data/export.ts";
import { readObjects, type StoredObjects } from "../../../src/services/object/data/stored-objects.ts";
import { ROW_PREFIX } from "../../../src/services/object/store/keys.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { useReusedThreads } from "../../built/thread.ts";
import { unpackAside } from "../../compatibility/open-states.ts";
import { all } from "../../services/object/fixtures/classes.ts";
import { exportOf, importOf } from "../../services/object/transfer.ts";

useReusedThreads();

const { signal } = new AbortController();

class Note {
  text = "";
  write(text: string): void {
    this.text = text;
  }
}

async function fieldsIn(stored: StoredObjects, object: string): Promise<unknown> {
  return (await all(objectLines(stored, object)))[0]?.fields;
}

const fieldsOf = (directory: string, object: string) =>
  readObjects(directory, signal, (stored) => fieldsIn(stored, object));

function setTemporaryFolder(path: string): void {
  vi.stubEnv("TMPDIR", path);
  vi.stubEnv("NODE_DISABLE_COMPILE_CACHE", "1");
  onTestFinished(() => void vi.unstubAllEnvs());
}

test("one state is read in place, with what only the logs of a majority have", async () => {
  const directory = temporaryFolder();
  await using app = await open({ Note }, { directory });
  await app.Note.get("saved").write("early");
  await Promise.all(app.supervisor.peers.map((peer) => peer.snapshot()));
  await app.supervisor.peer("p1").stop();
  await app.Note.get("logged").write("late");
  setTemporaryFolder(join(directory, "missing"));
  await readObjects(directory, signal, async (stored) => {
    expect(await fieldsIn(stored, "Note/logged")).toEqual({ text: "late" });
    await app.Note.get("saved").write("meanwhile");
    await app.supervisor.peer("p2").snapshot();
    expect(await fieldsIn(stored, "Note/saved")).toEqual({ text: "early" });
  });
});

test("a damaged record is read only for its own object and its neighbours, and then from another store", async () => {
  const directory = temporaryFolder();
  {
    await using app = await open({ Note }, { directory });
    await app.Note.get("a").write("precious text");
    // A read also checks the records on both sides of its range, which prove that it is complete.
    await app.Note.get("m").write("neighbour");
    await app.Note.get("z").write("other");
  }
  const damage = (peer: string) => {
    const file = join(directory, peer, "data.mdb");
    writeFileSync(file, readFileSync(file, "latin1").replaceAll("precious text", "precious test"), "latin1");
  };
  damage("p1");
  expect(await fieldsOf(directory, "Note/a")).toEqual({ text: "precious text" });
  for (const peer of ["p2", "p3"]) damage(peer);
  expect(await fieldsOf(directory, "Note/z")).toEqual({ text: "other" });
  await expect(fieldsOf(directory, "Note/a")).rejects.toMatchObject({ code: "ERR_STORAGE_CORRUPT" });
});

test("small and large objects are imported as such, and read before the cluster has run", async () => {
  const directory = temporaryFolder();
  {
    await using app = await open({ Note }, { directory, peers: 1 });
    await app.Note.get("large").write("x".repeat(5_000));
    await app.Note.get("small").write("x");
  }
  const lines = await exportOf(directory);
  const imported = await importOf(lines);
  const scratch = temporaryFolder();
  setTemporaryFolder(scratch);
  expect(await exportOf(imported)).toEqual(lines);
  const keys = await readObjects(imported, signal, async (stored) =>
    (await all(stored.records(ROW_PREFIX))).flat().map(([key]) => key),
  );
  expect(keys.filter((key) => key.endsWith("\0"))).toEqual(["r/Note/small\0"]);
  expect(readdirSync(scratch)).toEqual([]);
});

test("the data of a killed earlier version is read, unless it has format 1", async () => {
  expect(await fieldsOf(unpackAside("shop-killed.ea6ca9d.tar.br"), "Till/main")).toMatchObject({ cents: 320 });
  await expect(fieldsOf(unpackAside("ledger-killed.1e97b49.tar.br"), "")).rejects.toThrow("in format 1");
});

test("an abort ends the reading", async () => {
  const abort = new AbortController();
  const reading = readObjects(unpackAside("shop-killed.ea6ca9d.tar.br"), abort.signal, (stored) => {
    abort.abort();
    return fieldsIn(stored, "Till/main");
  });
  await expect(reading).rejects.toMatchObject({ code: "ERR_ABORTED" });
});
