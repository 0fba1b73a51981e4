import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { backup } from "../../../src/actors/app/backups.ts";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { flotilla } from "../../../src/cli/commands.ts";
import type { Verdict } from "../../../src/cli/inspect/verdict.ts";
import { writeBootMarker } from "../../../src/cluster/directory/boot-marker.ts";
import { withPeer } from "../../../src/cluster/directory/identity.ts";
import { readIdentity, SPARE_FILE, writeIdentity } from "../../../src/cluster/directory/identity-file.ts";
import type { SupervisorOptions } from "../../../src/cluster/options/supervisor-options.ts";
import { markDiverged } from "../../../src/storage/files/divergence.ts";
import { noGate } from "../../../src/storage/gate.ts";
import { journalFile } from "../../../src/storage/journal/journal-file.ts";
import { openJournaled } from "../../../src/storage/journal/journaled.ts";
import { metaWrite } from "../../../src/storage/tables/layout.ts";
import { FORMAT } from "../../../src/storage/tables/opening.ts";
import { allUp, applied, startCluster, startPatient, temporaryFolder } from "../../actors/fixtures/cluster.ts";
import { emptyDirectories, get, put } from "../../actors/fixtures/directories.ts";
import { isSoak } from "../../built/seed.ts";
import { until } from "../../soak/load.ts";

/** Long enough for a value file. */
const VALUE = "v".repeat(20_000);
const PEERS = ["p1", "p2", "p3"];

/** Has the clusters `stopped`, an `older` copy of it, and an `other` one. */
let templates: string;
const copy = (from: string, to: string) => fs.cpSync(from, to, { recursive: true });
const remove = (path: string) => fs.rmSync(path, { recursive: true });

/** Runs a cluster, and crashes its peers, so that their stores need their journals. */
async function fill(options: SupervisorOptions): Promise<void> {
  const cluster = await startPatient({ ...options, restart: false });
  await allUp(cluster);
  const { index } = await put(cluster, VALUE);
  for (const peer of cluster.peers) await applied(peer, index);
  for (const peer of cluster.peers) await peer.crash();
  await cluster.stop();
}

beforeAll(async () => {
  templates = fs.mkdtempSync(join(tmpdir(), "flotilla-damage-test-"));
  const directory = join(templates, "stopped");
  await fill({ directory });
  copy(directory, join(templates, "older"));
  await fill({ directory });
  await fill({ directory: join(templates, "other") });
});
afterAll(() => remove(templates));

async function run(...args: string[]): Promise<{ code: number; output: string }> {
  let output = "";
  const spies = [process.stdout, process.stderr].map((stream) =>
    vi.spyOn(stream, "write").mockImplementation((text) => {
      output += text;
      return true;
    }),
  );
  try {
    const code = await flotilla(args);
    return { code, output };
  } catch (error) {
    return { code: 1, output: (error as Error).message };
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
}

async function inspect(directory: string): Promise<{ code: number; verdict: Verdict }> {
  const { code, output } = await run("inspect", directory, "--json");
  return { code, verdict: JSON.parse(output).verdict };
}

type Damage = (data: string) => unknown;
const inStores =
  (peers: string[], damage: (store: string, peer: string, data: string) => unknown): Damage =>
  async (data) => {
    for (const peer of peers) await damage(join(data, peer), peer, data);
  };
const replaced = (template: string, source?: string) => (store: string, peer: string) => {
  remove(store);
  copy(join(templates, template, source ?? peer), store);
};
const withoutSpares = (damage: (file: string) => void) => (data: string) => {
  for (const peer of PEERS) remove(join(data, peer, SPARE_FILE));
  damage(join(data, "cluster.json"));
};

function removeValueFiles(store: string): void {
  for (const name of fs.readdirSync(store)) if (name.startsWith("values.")) remove(join(store, name));
}

function overwritePages(store: string): void {
  const file = join(store, "data.mdb");
  const bytes = fs.readFileSync(file);
  fs.writeFileSync(file, bytes.fill(0xab, bytes.byteLength / 2));
}

async function raiseFormat(path: string): Promise<void> {
  const records = await openJournaled({ path, durability: "disk", gate: noGate });
  records.commit([metaWrite("format", FORMAT + 1)]);
  await records.close();
}

/** An addition that was interrupted before it reached a log. */
function withNewPeers(data: string): void {
  for (const id of ["p4", "p5"]) writeIdentity(data, withPeer(readIdentity(data), id, { store: id, born: false }));
}

type Repair = "rebuild" | "salvage" | "none";
const P2 = ["p2"];
const MOST = ["p2", "p3"];

const CASES: [what: string, damage: Damage, starts: boolean, refused: string[], repair: Repair][] = [
  ["a store has gone back in time", inStores(P2, replaced("older")), true, P2, "rebuild"],
  ["most stores have gone back in time", inStores(MOST, replaced("older")), false, MOST, "salvage"],
  ["a store is another peer's", inStores(P2, replaced("stopped", "p1")), true, P2, "rebuild"],
  ["a store is another cluster's", inStores(P2, replaced("other")), true, P2, "rebuild"],
  ["a store is missing", inStores(P2, remove), true, P2, "rebuild"],
  ["a store is empty", inStores(P2, (store) => fs.truncateSync(join(store, "data.mdb"))), true, P2, "rebuild"],
  ["a journal is lost", inStores(P2, (store) => remove(journalFile(store))), true, P2, "rebuild"],
  ["a journal is cut", inStores(P2, (store) => fs.truncateSync(journalFile(store), 10)), true, P2, "rebuild"],
  ["a value file is missing", inStores(P2, removeValueFiles), true, P2, "rebuild"],
  ["pages are damaged", inStores(P2, overwritePages), true, P2, "rebuild"],
  ["a store has diverged", inStores(P2, (store) => markDiverged(store, "a test")), true, P2, "rebuild"],
  ["most stores have a later format", inStores(MOST, raiseFormat), false, MOST, "none"],
  ["cluster.json is missing, but has spares", (data) => remove(join(data, "cluster.json")), true, [], "none"],
  ["cluster.json is missing", withoutSpares(remove), false, [], "salvage"],
  ["cluster.json is damaged", withoutSpares((file) => fs.writeFileSync(file, "{")), false, [], "salvage"],
  ["the machine went down with unflushed writes", (data) => writeBootMarker(data, "other"), false, PEERS, "salvage"],
  [
    "most voters are lost, and two peers were about to join",
    (data) => {
      withNewPeers(data);
      return inStores(MOST, remove)(data);
    },
    false,
    MOST,
    "salvage",
  ],
];

/** These get the same commands as a case whose repair CI follows. */
const REPAIRED_ONLY_IN_SOAK = [
  "a store is another peer's",
  "a store is empty",
  "a journal is lost",
  "a journal is cut",
  "a value file is missing",
  "pages are damaged",
  "cluster.json is missing",
];

/** Starts the cluster, and stops it once each peer is up or has failed. @returns the failed peers; undefined if it does not start. */
async function refusedByStart(options: SupervisorOptions): Promise<string[] | undefined> {
  const cluster = await Supervisor.start({ ...options, repair: false }).catch((error) => {
    expect(error.code).toMatch(/^ERR_STORAGE_(LOST|CORRUPT)$/);
  });
  if (cluster === undefined) return undefined;
  try {
    const statuses = () => Promise.all(cluster.peers.map((peer) => peer.status()));
    await until("each peer is up or has failed", async () => (await statuses()).every(({ state }) => state !== "down"));
    return (await statuses()).filter(({ state }) => state !== "up").map(({ id }) => id);
  } finally {
    await cluster.stop();
  }
}

/** Runs the commands of a verdict, with the files that they create in `folder`. */
async function follow({ commands }: Verdict, folder: string): Promise<void> {
  for (const command of commands) {
    const words = command.split(" ").slice(1);
    const args = words.map((word) => (/^(salvaged\.backup|restored)$/.test(word) ? join(folder, word) : word));
    expect(await run(...args)).toMatchObject({ code: 0 });
  }
}

async function expectWhole(options: SupervisorOptions): Promise<void> {
  const cluster = await startCluster(options);
  await allUp(cluster);
  expect(await get(cluster)).toBe(VALUE);
}

test.each(CASES)("inspect, backup and a start agree if %s", async (what, damage, starts, refused, repair) => {
  const folder = temporaryFolder();
  const directory = join(folder, "data");
  copy(join(templates, "stopped"), directory);
  await damage(directory);

  const { code, verdict } = await inspect(directory);
  expect({ code, ...verdict }).toMatchObject({ code: 1, starts, refused });
  expect(verdict.commands[0]?.match(/rebuild|salvage/)?.[0] ?? "none").toBe(repair);
  const result = await backup(directory, join(folder, "backup")).catch(() => undefined);
  expect(result && (result.skipped ?? []).map(({ peer }) => peer)).toEqual(starts ? refused : undefined);
  expect(await refusedByStart({ directory })).toEqual(starts ? refused : undefined);

  if (repair === "none" || (!isSoak() && REPAIRED_ONLY_IN_SOAK.includes(what))) return;
  await follow(verdict, folder);
  await expectWhole({ directory: repair === "salvage" ? join(folder, "restored") : directory });
});

test("the commands name a store that has gone back in time, also if only its folder is inspected", async () => {
  const folder = temporaryFolder();
  const directory = join(folder, "data");
  copy(join(templates, "stopped"), directory);
  await inStores(P2, replaced("older"))(directory);
  const { output } = await run("inspect", directory);
  expect(output).toMatch(/verdict: the cluster can start, but without p2\n.*\n {2}flotilla rebuild \S+ p2\n$/);
  const older = expect.stringContaining("the store of p2 has gone back in time");
  expect(await run("inspect", join(directory, "p2"))).toEqual({ code: 1, output: older });
  expect(await run("backup", directory, join(folder, "backup"))).toEqual({ code: 0, output: older });
});

test("a store whose creation was interrupted is sound, and inspect leaves it alone", async () => {
  const directory = temporaryFolder();
  copy(join(templates, "stopped"), directory);
  withNewPeers(directory);
  const file = join(directory, "p4", "data.mdb");
  fs.mkdirSync(join(directory, "p4"));
  fs.writeFileSync(file, new Uint8Array(4096));
  expect(await inspect(directory)).toEqual({ code: 0, verdict: { starts: true, refused: [], commands: [] } });
  expect(fs.statSync(file).size).toBe(4096);
});

test("the advice for an absent directory works", async () => {
  const directories = emptyDirectories();
  const [first, lost] = directories;
  await fill({ directories });
  remove(lost);
  const { verdict } = await inspect(first);
  expect(verdict).toMatchObject({ starts: true, refused: P2, advice: expect.stringContaining(`the place of ${lost}`) });
  fs.mkdirSync(lost);
  await follow(verdict, first);
  await expectWhole({ directories });
});

test("--compare with the wrong state machine names the flag, and not the temporary copy", async () => {
  const directory = join(templates, "stopped");
  const { output } = await run("inspect", directory, "--compare", "--machine", "objects");
  expect(output).toContain(directory);
  expect(output).toMatch(/\. Leave out --machine$/);
});

test("stores that the system cannot read are not given up for lost", async () => {
  const directory = temporaryFolder();
  copy(join(templates, "stopped"), directory);
  await inStores(MOST, (store) => {
    remove(join(store, "data.mdb"));
    fs.symlinkSync("data.mdb", join(store, "data.mdb"));
  })(directory);
  expect(await inspect(directory)).toMatchObject({ code: 1, verdict: { starts: null, refused: [], commands: [] } });
});
