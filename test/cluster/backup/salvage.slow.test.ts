import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { backup, restore } from "../../../src/actors/app/backups.ts";
import { rebuildPeers } from "../../../src/cluster/backup/rebuild.ts";
import {
  allUp,
  applied,
  raftError,
  startCluster,
  startPatient,
  temporaryFolder,
} from "../../actors/fixtures/cluster.ts";
import { command } from "../../built/command.ts";

const FIRST = "in the snapshot ";
const SALVAGE = { salvage: true };

/** A stopped cluster in which each peer has a snapshot with the first command, and p3 lacks the second. */
let template: string;
let snapshotIndex: number;
beforeAll(async () => {
  template = mkdtempSync(join(tmpdir(), "flotilla-salvage-test-"));
  const supervisor = await startPatient({ directory: template, restart: false });
  await allUp(supervisor);
  const { index } = await supervisor.propose({ op: "append", key: "k", value: FIRST });
  for (const peer of supervisor.peers) {
    await applied(peer, index);
    await peer.snapshot();
  }
  snapshotIndex = index;
  await supervisor.peer("p3").stop();
  await supervisor.propose({ op: "append", key: "k", value: "in the log" });
  await supervisor.stop();
});
afterAll(() => rmSync(template, { recursive: true, force: true }));

function clusterWithout(...lost: string[]): { directory: string; file: string } {
  const directory = join(temporaryFolder(), "data");
  cpSync(template, directory, { recursive: true });
  for (const name of lost) rmSync(join(directory, name), { recursive: true });
  return { directory, file: `${directory}.backup` };
}

async function valueIn(source: string | Readable): Promise<unknown> {
  const directory = temporaryFolder();
  await restore(source, directory, { peers: 1 });
  return (await startCluster({ directory, peers: 1, verify: false })).query({ op: "get", key: "k" });
}

const flotilla = async (...args: string[]) =>
  (await promisify(execFile)(process.execPath, [command(), ...args])).stderr;

describe("a salvage", () => {
  it("is named by the errors without a majority", async () => {
    const { directory, file } = clusterWithout("p1", "p2");
    const advice = `flotilla backup --salvage ${directory} <file>`;
    expect((await raftError(backup(directory, file))).message).toContain(advice);
    expect((await raftError(rebuildPeers(directory, ["p1"]))).message).toContain(advice);
    expect((await raftError(rebuildPeers(directory, ["p1", "p2"]))).message).toContain(advice);
  });

  it("copies the only store, also without cluster.json, and says what may be missing", async () => {
    const { directory, file } = clusterWithout("p1", "p2", "cluster.json");
    const text = await flotilla("backup", "--salvage", directory, file);
    expect(text).toMatch(/from the store of p3.*\np1 is unusable: .*\np2 is unusable: .*\nSALVAGED without a majority/);
    expect(text).toMatch(/entries up to \d+ are known to be committed/);
    expect(await valueIn(file)).toBe(FIRST);
  });

  it.each(["missing", "damaged"])("needs only the stores if cluster.json is %s and has no spare", async (fate) => {
    const { directory, file } = clusterWithout(
      "cluster.json",
      ...["p1", "p2", "p3"].map((id) => `${id}/cluster.spare`),
    );
    if (fate === "damaged") writeFileSync(join(directory, "cluster.json"), "{");
    expect((await raftError(startPatient({ directory }))).message).toContain(`backup --salvage ${directory} <file>`);
    expect((await backup(directory, file, SALVAGE)).salvage).toMatchObject({ hasMajority: true });
    expect(await valueIn(file)).toBe(`${FIRST}in the log`);
  });

  it("is an ordinary backup if a majority is sound", async () => {
    const { directory, file } = clusterWithout("p1");
    const text = await flotilla("backup", "--salvage", directory, file);
    expect(text).toMatch(/from the store of p2.*\np1 is unusable: .*\n.*this is an ordinary backup/);
  });

  it("passes over a store whose damage shows only while it is copied, also into a stream", async () => {
    const { directory } = clusterWithout("p1");
    const data = join(directory, "p2", "data.mdb");
    writeFileSync(data, readFileSync(data, "latin1").replaceAll(FIRST, FIRST.toUpperCase()), "latin1");
    const stream = new PassThrough();
    const [result, bytes] = await Promise.all([backup(directory, stream, SALVAGE), buffer(stream)]);
    expect(result).toMatchObject({
      peer: "p3",
      salvage: { hasMajority: false, unusable: [{ peer: "p1" }, { peer: "p2" }] },
    });
    expect(result.salvage?.committedIndex).toBeGreaterThanOrEqual(snapshotIndex);
    expect(await valueIn(Readable.from([bytes]))).toBe(FIRST);
  });

  it("takes the most up-to-date of stores that may have lost writes, and promises nothing", async () => {
    const { directory, file } = clusterWithout("p1");
    writeFileSync(join(directory, ".boot-id"), "of another boot");
    const result = await backup(directory, file, SALVAGE);
    expect(result).toMatchObject({ peer: "p2", salvage: { hasMajority: false } });
    expect(result.salvage?.unusable[1]?.problem).toContain('durability "process"');
    expect(await valueIn(file)).toBe(`${FIRST}in the log`);
  });

  it("fails if no store is left", async () => {
    const { directory, file } = clusterWithout("p1", "p2", "p3");
    expect((await raftError(backup(directory, file, SALVAGE))).message).toContain("No store is left to salvage");
  });
});
