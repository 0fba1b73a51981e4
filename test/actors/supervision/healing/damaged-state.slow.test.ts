import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { backup, durableKeyValueMap, open, restore, type Supervisor } from "../../../../src/index.ts";
import { consumersOf } from "../../../../src/services/object/data/export.ts";
import { readObjects } from "../../../../src/services/object/data/stored-objects.ts";
import { PATIENT, Recorder, startPatient, temporaryFolder } from "../../fixtures/cluster.ts";

const CARELESS = new URL("../../fixtures/careless-texts.ts", import.meta.url);
/** A query of the object store. The careless machine reads its text for any query. */
const READ_ROWS = { ask: "records", prefix: "r/", from: "" };
const TEXT = "acknowledged";

/** Flips bits of the first byte of a text, wherever it is in a peer's data file. */
function flip(directory: string, peer: string, text: string, bits: number): void {
  const file = join(directory, peer, "data.mdb");
  const bytes = readFileSync(file);
  expect(bytes.includes(text)).toBe(true);
  const descriptor = openSync(file, "r+");
  for (let at = bytes.indexOf(text); at !== -1; at = bytes.indexOf(text, at + 1)) {
    writeSync(descriptor, Uint8Array.of(text.charCodeAt(0) ^ bits), 0, 1, at);
  }
  closeSync(descriptor);
}

/** Has every peer apply and save all that was acknowledged. */
async function saveAll(supervisor: Supervisor): Promise<void> {
  const statuses = () => Promise.all(supervisor.peers.map((peer) => peer.status()));
  const last = Math.max(...(await statuses()).map(({ lastApplied }) => lastApplied));
  await expect
    .poll(async () => (await statuses()).every(({ lastApplied }) => lastApplied >= last), { timeout: 60_000 })
    .toBe(true);
  await Promise.all(supervisor.peers.map((peer) => peer.snapshot()));
}

class Note {
  text = "";
  append(suffix: string): string {
    this.text += suffix;
    return this.text;
  }
}

describe("a leader whose saved state is damaged while it runs is replaced, and a healthy peer serves the call", () => {
  async function expectHealing(supervisor: Supervisor, call: () => Promise<unknown>, result: unknown): Promise<void> {
    const events = new Recorder(supervisor);
    await saveAll(supervisor);
    await supervisor.transferLeadership("p1", PATIENT);
    flip(supervisor.directory, "p1", TEXT, 1);
    expect(await call()).toBe(result);
    // If another peer was elected in between, p1 has yet to read the record.
    const damaged = supervisor.peers.find(({ id }) => id === "p1");
    await damaged?.query(READ_ROWS, { consistency: "local" }).catch(() => {});
    await expect.poll(() => supervisor.configuration.removed, { timeout: 60_000 }).toEqual(["p1"]);
    expect(events.all("given-up")).toMatchObject([{ peer: "p1", error: { code: "ERR_STORAGE_CORRUPT" } }]);
  }

  test.each(["command", "query"])("a %s of a state machine that catches every error", async (call) => {
    await using supervisor = await startPatient({ directory: temporaryFolder(), machine: CARELESS, repair: true });
    const session = supervisor.session();
    await session.propose(TEXT, PATIENT);
    const propose = async () => (await session.propose("", PATIENT)).result;
    await expectHealing(supervisor, call === "query" ? () => supervisor.query(null) : propose, TEXT);
  });

  test("a call of an object", async () => {
    const options = { directory: temporaryFolder(), repair: true };
    {
      await using app = await open({ Note }, options);
      await app.Note.get("a", PATIENT).append(TEXT);
    }
    await using app = await open({ Note }, options);
    await expectHealing(app.supervisor, () => app.Note.get("a", PATIENT).append("!"), `${TEXT}!`);
  });
});

describe.each([
  ["first", 0x40, 0],
  ["last", 0x10, 299],
])("a key that is damaged so that it sorts %s", (_, bits, damaged) => {
  const keyAt = (at: number) => `key-${1_000 + at}`;
  const KEYS = 300;

  test("is not missing from a backup, which is taken from another store", async () => {
    const options = { directory: temporaryFolder(), machine: durableKeyValueMap };
    {
      await using supervisor = await startPatient(options);
      const session = supervisor.session();
      const put = (at: number) => session.propose({ op: "put", key: keyAt(at), value: at }, PATIENT);
      await Promise.all(Array.from({ length: KEYS }, (_, at) => put(at)));
      await saveAll(supervisor);
    }
    const file = join(temporaryFolder(), "backup");
    const { peer } = await backup(options.directory, file);
    flip(options.directory, peer, `ake${keyAt(damaged)}`, bits);
    expect((await backup(options.directory, file, { overwrite: true })).peer).not.toBe(peer);
    const directory = temporaryFolder();
    await restore(file, directory, { peers: 1 });
    await using restored = await startPatient({ ...options, directory, peers: 1 });
    expect(await restored.query({ op: "keys" })).toHaveLength(KEYS);
  });

  test("fails an export", async () => {
    const directory = temporaryFolder();
    {
      await using app = await open({ Note }, { directory, peers: 1 });
      await Promise.all(Array.from({ length: KEYS }, (_, at) => app.Note.get(keyAt(at), PATIENT).append(TEXT)));
    }
    flip(directory, "p1", `akr/Note/${keyAt(damaged)}`, bits);
    const reading = readObjects(directory, new AbortController().signal, consumersOf, true);
    await expect(reading).rejects.toMatchObject({ code: "ERR_STORAGE_CORRUPT" });
  });
});
