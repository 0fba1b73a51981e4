import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Supervisor } from "../../src/index.ts";
import { PATIENT, raftError, temporaryFolder } from "./fixtures/cluster.ts";

const COMMANDS = 3_000;
const SHORT = { timeoutMs: 50 };

test("the log, health() and a call that times out name a long replay, also in an attached process", async () => {
  const [directory, switches] = [temporaryFolder(), temporaryFolder()];
  const machine = { module: new URL("./fixtures/switched.ts", import.meta.url), options: switches };
  const options = { directory, machine, peers: 1, snapshotEvery: 0, attach: true } as const;
  {
    await using first = await Supervisor.start(options);
    await Promise.all(Array.from({ length: COMMANDS }, () => first.propose(null, PATIENT)));
  }
  writeFileSync(join(switches, "slow"), "");
  const lines: string[] = [];
  const note = (line: string) => void lines.push(line);
  const logger = { debug() {}, info: note, warn: note, error: note };
  await using owner = await Supervisor.start({ ...options, logger });
  await using attached = await Supervisor.start(options);

  const cause = /the log is being replayed: p1 is at entry \d+ of 3\d{3}/;
  for (const cluster of [owner, attached, owner.supervisor as Supervisor]) {
    await expect.poll(async () => (await raftError(cluster.query(null, SHORT))).message).toMatch(cause);
    expect((await raftError(cluster.propose(null, SHORT))).message).toMatch(cause);
    expect((await cluster.health(SHORT)).problems.map(({ code }) => code)).toContain("peer-replaying");
  }
  expect(lines).toContainEqual(expect.stringMatching(cause));

  rmSync(join(switches, "slow"));
  await owner.query(null, PATIENT);
  const codesOf = async (cluster: typeof owner) => (await cluster.health(PATIENT)).problems.map(({ code }) => code);
  expect(await codesOf(owner)).not.toContain("peer-replaying");
  await expect.poll(() => codesOf(attached)).not.toContain("peer-replaying");
  await expect.poll(() => lines).toContain("no peer is replaying the log any more");
});
