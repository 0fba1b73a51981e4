import { execFile } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { brotliDecompressSync } from "node:zlib";
import { describe, expect, onTestFinished, test } from "vitest";
import { durableKeyValueMap, type KeyValueEntry, Supervisor } from "../../src/index.ts";
import { checkConformance, explainRejection, readRecords, replay } from "../../src/tools/testing/index.ts";
import { command } from "../built/command.ts";
import { isSoak } from "../built/seed.ts";
import { until } from "../soak/load.ts";
import { COUNTED, type Stored, valueAt, write } from "./content.ts";
import { folderOf, keep, unpack, versionsWith } from "./versions.ts";

const BOOT_ID = "/proc/sys/kernel/random/boot_id";
const PATIENT = { timeoutMs: 60_000 };

/** Unpacks an archive into a temporary folder. */
function unpackAside(version: string, name: string): string {
  const folder = mkdtempSync(join(tmpdir(), "flotilla-promises-test-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  unpack(version, name, folder);
  return folder;
}

/** Makes the directory look as if it was written since the last boot. Otherwise it would rightly be refused. */
function moveToThisBoot(directory: string): void {
  const path = join(directory, "cluster.json");
  const bootId = existsSync(BOOT_ID) ? readFileSync(BOOT_ID, "utf8").trim() : undefined;
  const identity = JSON.parse(readFileSync(path, "utf8"));
  // Early versions have the boot's id in this file too.
  if ("bootId" in identity) writeFileSync(path, JSON.stringify({ ...identity, bootId }));
  if (bootId === undefined) rmSync(join(directory, ".boot-id"), { force: true });
  else writeFileSync(join(directory, ".boot-id"), `${bootId}\n`);
}

/** Runs the command, which must succeed. @returns its output. */
async function flotilla(...args: string[]): Promise<string> {
  const { stdout, code } = await promisify(execFile)(process.execPath, [command(), ...args]).catch((error) => error);
  expect(code, `the exit code of flotilla ${args[0]}, which says ${stdout.slice(0, 2_000)}`).toBeUndefined();
  return stdout;
}

async function open(directory: string, { machine, durability }: Stored): Promise<Supervisor> {
  const own = { module: new URL("notes-machine.js", import.meta.url), options: { most: 1_000 } };
  const supervisor = await Supervisor.start({
    directory,
    machine: { memory: undefined, durable: durableKeyValueMap, own }[machine],
    durability,
    // `inspect` has verified the stores already.
    verify: false,
  });
  onTestFinished(() => supervisor.stop());
  for (const peer of supervisor.peers) {
    await until(`${peer.id} is up`, async () => (await peer.status()).state === "up");
  }
  return supervisor;
}

/** Checks all keys on each peer. @returns how often each was written. */
async function readAll(supervisor: Supervisor, { writes, deleted }: Stored): Promise<Record<string, number>> {
  const { index } = await supervisor.session().read({ op: "entry", key: COUNTED }, PATIENT);
  const options = { consistency: "local", minIndex: index, ...PATIENT } as const;
  const [versions = {}, ...others] = await Promise.all(
    supervisor.peers.map(async (peer) => {
      const read = (key: string) => peer.query<KeyValueEntry | undefined>({ op: "entry", key }, options);
      for (const key of deleted) expect(await read(key), `${key}, which was deleted, on ${peer.id}`).toBeUndefined();
      const found = Object.entries(writes).map(async ([key, [acknowledged, proposed]]) => {
        const { version, value } = (await read(key)) ?? { version: 0, value: undefined };
        const name = `${key}, on ${peer.id}`;
        expect(version, `the acknowledged writes of ${name}`).toBeGreaterThanOrEqual(acknowledged);
        expect(version, `the proposed writes of ${name}`).toBeLessThanOrEqual(proposed);
        expect(value, `the value of ${name}`).toEqual(valueAt(key, version));
        return [key, version];
      });
      return Object.fromEntries(await Promise.all(found));
    }),
  );
  for (const other of others) expect(other, "what another peer has").toEqual(versions);
  return versions;
}

/** The content of the backup "young", of a cluster without a snapshot. */
const YOUNG: Stored = {
  machine: "memory",
  durability: "disk",
  isKilled: false,
  writes: {
    [COUNTED]: [3, 3],
    "text/a": [2, 2],
    "long/a": [1, 1],
    "bytes/a": [1, 1],
    "bigint/a": [1, 1],
    "date/a": [1, 1],
    "object/a": [1, 1],
  },
  deleted: ["text/gone"],
};

test.each(["memory-killed", "durable-killed", "own-killed", "young"])(
  "a backup in format 1 can be restored: %s",
  (name) =>
    keep("backup", "format 1", async () => {
      const folder = mkdtempSync(join(tmpdir(), "flotilla-promises-test-"));
      onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
      const packed = readFileSync(new URL(`data/${name}.backup-1.br`, import.meta.url));
      writeFileSync(join(folder, "backup"), brotliDecompressSync(packed));
      await flotilla("restore", join(folder, "backup"), join(folder, "restored"));
      const stored: Stored =
        name === "young" ? YOUNG : JSON.parse(readFileSync(join(folderOf("4c49051"), `${name}.json`), "utf8"));
      await readAll(await open(join(folder, "restored"), stored), stored);
    }),
);

describe.each(versionsWith("recorded.tar.br"))("a directory of version %s", (version) => {
  const folder = folderOf(version);
  const names = readdirSync(folder).flatMap((file) => /^(.*-(?:stopped|killed).*)\.json$/.exec(file)?.[1] ?? []);
  const killed = names.filter((name) => name.endsWith("-killed"));
  // CI opens every directory, but resizes only that of the oldest version, and backs up each machine once.
  const isOldest = version === "4c49051";
  const resized = killed.filter((name) => name === "durable-killed" && (isSoak() || isOldest));
  const backedUp = killed.filter((name) => isSoak() || isOldest === (name === "memory-killed"));

  test.each(names)("is complete, and can be written again: %s", (name) =>
    keep("stored", version, async () => {
      const directory = unpackAside(version, name);
      const stored: Stored = JSON.parse(readFileSync(join(folder, `${name}.json`), "utf8"));
      if (stored.durability === "process") moveToThisBoot(directory);
      const { stores } = JSON.parse(await flotilla("inspect", directory, "--json"));
      expect(stores).toMatchObject([{ sound: true }, { sound: true }, { sound: true }]);

      const supervisor = await open(directory, stored);
      const versions = Object.entries(await readAll(supervisor, stored));
      const session = supervisor.session();
      await Promise.all(versions.map(([key, version]) => session.propose(write(key, version + 1), PATIENT)));
      await supervisor.stop();
      const writes = Object.fromEntries(versions.map(([key, version]) => [key, [version + 1, version + 1] as const]));
      await readAll(await open(directory, stored), { ...stored, writes });
    }),
  );

  test.each(resized)("can grow and shrink: %s", (name) =>
    keep("stored", version, async () => {
      const directory = unpackAside(version, name);
      const stored: Stored = JSON.parse(readFileSync(join(folder, `${name}.json`), "utf8"));
      const supervisor = await open(directory, stored);
      await supervisor.resize(5);
      for (const id of ["p1", "p2", "p3"]) await supervisor.removePeer(id);
      await supervisor.stop();
      const reopened = await open(directory, stored);
      expect(reopened.configuration.voters).toEqual(["p4", "p5"]);
      await readAll(reopened, stored);
    }),
  );

  test.each(backedUp)("is complete after a backup and a restore: %s", (name) =>
    keep("stored", version, async () => {
      const directory = unpackAside(version, name);
      const stored: Stored = JSON.parse(readFileSync(join(folder, `${name}.json`), "utf8"));
      await flotilla("backup", directory, join(directory, "backup"));
      await flotilla("restore", join(directory, "backup"), join(directory, "restored"));
      await readAll(await open(join(directory, "restored"), stored), stored);
    }),
  );

  test("has a recording and a history that can be read", () =>
    keep("recorded", version, async () => {
      const recorded = unpackAside(version, "recorded");
      const lives = readRecords(join(recorded, "records"));
      expect(lives.length).toBeGreaterThan(3);
      for (const life of lives) replay(life);
      const conformance = checkConformance(lives);
      expect(conformance.accepted || explainRejection(conformance.rejection)).toBe(true);
      expect(await flotilla("check", join(recorded, "history.jsonl"))).toMatch(/^ok\n/);
    }));
});
