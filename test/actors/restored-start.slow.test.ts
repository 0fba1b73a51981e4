import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { restore } from "../../src/actors/app/backups.ts";
import { Supervisor } from "../../src/actors/app/supervisor.ts";
import { PATIENT, temporaryFolder } from "./fixtures/cluster.ts";
import type { Manner } from "./fixtures/replaying.ts";

const COMMANDS = 100;
const module = new URL("./fixtures/replaying.ts", import.meta.url);
/** Every manner gives a command the same meaning. */
const optionsOf = (manner: Manner) => ({ machine: { module, options: manner }, snapshotEvery: 0, checkReplay: false });

let root: string;
let file: string;
beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), "flotilla-restored-start-test-"));
  file = join(root, "backup");
  const supervisor = await Supervisor.start({ ...optionsOf("quick"), peers: 1 });
  const session = supervisor.session();
  await Promise.all(Array.from({ length: COMMANDS }, () => session.propose("count", PATIENT)));
  await supervisor.backup(file);
  await supervisor.stop();
});
afterAll(() => rmSync(root, { recursive: true, force: true }));

async function expectReplayed(supervisor: Supervisor | undefined, lastIndex: number): Promise<void> {
  const statuses = await Promise.all(supervisor?.peers.map((peer) => peer.status()) ?? []);
  expect(statuses.filter(({ lastApplied }) => lastApplied >= lastIndex).length).toBeGreaterThanOrEqual(2);
  expect(await supervisor?.query("count", PATIENT)).toBe(COMMANDS);
}

it("the start of restored directories resolves when their log is applied", async () => {
  const directories = [temporaryFolder(), temporaryFolder(), temporaryFolder()];
  const { lastIndex } = await restore(file, directories);
  const supervisor = await Supervisor.start({ ...optionsOf("slow"), directories });
  onTestFinished(() => supervisor.stop());
  await expectReplayed(supervisor, lastIndex);
});

it("so does the start of a shared cluster, while another process waits to attach", async () => {
  const directory = temporaryFolder();
  const { lastIndex } = await restore(file, directory, { peers: 3 });
  const starts = [1, 2].map(() => Supervisor.start({ ...optionsOf("slow"), directory, attach: true }));
  onTestFinished(async () => void (await Promise.all(starts.map(async (start) => (await start).stop()))));
  await expectReplayed((await Promise.race(starts)).supervisor, lastIndex);
});

it("the start stops waiting when the log kills its peer for good", async () => {
  const directory = temporaryFolder();
  await restore(file, directory);
  const supervisor = await Supervisor.start({ ...optionsOf("fatal"), directory, peers: 1 }).catch((error) => error);
  if (supervisor instanceof Supervisor) onTestFinished(() => supervisor.stop());
  // A peer that dies before it is up fails the start itself.
  const outcome = supervisor instanceof Supervisor ? (await supervisor.peer("p1").status()).state : supervisor.code;
  expect(["given-up", "ERR_GIVEN_UP"]).toContain(outcome);
});
