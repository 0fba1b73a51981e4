import { createReadStream, existsSync, mkdirSync } from "node:fs";
import { expect, test } from "vitest";
import { fillDirectory, restoreInto } from "../../../src/cluster/backup/make-cluster.ts";
import { backup, open, restore } from "../../../src/index.ts";
import { pack } from "../../../src/machine/codec/codec.ts";
import { OBJECT_VERSIONS } from "../../../src/machine/offers.ts";
import { EntryKind, packEntries, stampBatch } from "../../../src/raft/entry.ts";
import { readObjects } from "../../../src/services/object/data/stored-objects.ts";
import { COMMIT, HEAD, STORE_FORMAT, UPGRADE_STEP } from "../../../src/services/object/store/protocol.ts";
import { LAST_COMMAND, LAST_EFFECT } from "../../../src/services/object/upgrade/later-format.ts";
import { INITIAL_STATE } from "../../../src/storage/backup/backup-format.ts";
import { type OpenBackup, openBackup } from "../../../src/storage/backup/read-backup.ts";
import { lockAsOwner } from "../../../src/storage/lock/directory-lock.ts";
import { PATIENT } from "../../actors/fixtures/cluster.ts";
import { moment, newDirectory, newPlace } from "./fixtures/clusters.ts";

class Counter {
  count = 0;
  add(): number {
    return ++this.count;
  }
}

const LATER = STORE_FORMAT + 1;
const refusal = (finding: string) => ({
  code: "ERR_MACHINE_MODULE",
  message: expect.stringMatching(`a newer version of flotilla.*${finding}`),
});

test.each([
  ["command", [LAST_COMMAND + 1]],
  ["effect", [COMMIT, "later", "later.1", 0, "", 0, [[LAST_EFFECT + 1, "Counter/1"]]]],
])("each restore of an archive stops at an unknown %s, and fences no writer", async (kind, command) => {
  const { directory, url } = newPlace();
  await using app = await open({ Counter }, { directory, peers: 1, archive: url });
  await app.Counter.get("1", PATIENT).add();
  await app.archived(PATIENT);
  await expect(app.supervisor.propose(["malformed"], PATIENT)).rejects.toThrow("not a command");
  const at = await moment();
  await Promise.allSettled([app.supervisor.session().propose(command, PATIENT)]);
  await app.archived(PATIENT);

  const target = newDirectory();
  for (const attempt of [
    () => restore(url, target),
    () => restore(url, target, { takeOver: true }),
    () => open({ Counter }, { directory: target, peers: 1, archive: { url, restore: true } }),
  ]) {
    await expect(attempt()).rejects.toMatchObject(refusal(`unknown ${kind}`));
    expect(existsSync(`${target}/cluster.json`)).toBe(false);
  }
  await app.Counter.get("1", PATIENT).add();
  await app.archived(PATIENT);

  await restore(url, target, { at });
  await using copy = await open({ Counter }, { directory: target, peers: 1 });
  expect(await copy.Counter.get("1", PATIENT).add()).toBe(2);
});

/** A backup in which only the log tells of the upgrade. */
async function upgraded(file: string): Promise<OpenBackup> {
  const { header, parts } = await openBackup(createReadStream(file));
  const lastIndex = header.lastIndex + 1;
  const entries = packEntries(EntryKind.command, [pack([UPGRADE_STEP, LATER])]);
  const batch = stampBatch(entries, { firstIndex: lastIndex, term: header.currentTerm, time: Date.now() });
  async function* extended() {
    yield* parts;
    yield { kind: "log", batches: [batch] } as const;
  }
  return { header: { ...header, lastIndex }, parts: extended() };
}

test("a later format in the log or the state is named by a restore, a reader and a start", async () => {
  const [directory, file, target] = [newDirectory(), newDirectory(), newDirectory()];
  await (await open({ Counter }, { directory, peers: 1 })).stop();
  await backup(directory, file);
  const refused = refusal(`format ${LATER}`);
  await expect(restoreInto(target, await upgraded(file), undefined, undefined)).rejects.toMatchObject(refused);
  const later = await upgraded(file);
  const header = { ...later.header, state: { ...INITIAL_STATE, index: 2, version: OBJECT_VERSIONS + LATER } };
  await expect(restoreInto(target, { ...later, header }, undefined, undefined)).rejects.toMatchObject(
    refusal("state has"),
  );

  mkdirSync(target, { recursive: true });
  const lock = await lockAsOwner(target);
  await fillDirectory(target, lock, ["p1"], later, undefined).finally(() => lock.release());
  const reading = readObjects(target, new AbortController().signal, (stored) => stored.ask(HEAD));
  await expect(reading).rejects.toMatchObject({ message: refused.message });
  await expect(open({ Counter }, { directory: target, peers: 1 })).rejects.toThrow(`format ${LATER}`);
});
