import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type Balance, walletOf } from "../../machine/fixtures/releases.ts";
import { PATIENT, raftError, temporaryFolder } from "../fixtures/cluster.ts";
import { newDirectory, share } from "./shared.ts";

const SOON = { timeoutMs: 50 };
const HELD = { code: "ERR_MACHINE_MODULE", outcome: "not-applied" };

const start = (directory: string, version: number) =>
  share(directory, { peers: 1, machine: walletOf({ version, appliesSince: 1 }) });

test("the commands of a new release wait for an owner of their version, and its queries go on", async () => {
  const directory = await newDirectory();
  const owner = await start(directory, 1);
  await owner.propose(100, PATIENT);
  const next = await start(directory, 2);
  const session = next.session();
  const waiting = [next.propose(100, PATIENT), session.propose(100, PATIENT)];
  for (const caller of [next, session]) {
    const message = expect.stringMatching(/has version 2 .* under version 1\. Stop the processes of version 1/);
    expect(await raftError(caller.propose(100, SOON))).toMatchObject({ ...HELD, message });
  }
  expect((await next.query<Balance>(null, PATIENT)).versions).toEqual([1]);
  await owner.stop();
  await Promise.all(waiting);
  expect((await next.query<Balance>(null, PATIENT)).versions).toEqual([1, 2, 2]);
});

test("a process that takes over with a newer file keeps its own commands back, and a resent one is unknown", async () => {
  const [directory, machine] = [await newDirectory(), join(temporaryFolder(), "machine.mjs")];
  const install = (version: number) =>
    writeFileSync(
      machine,
      `export default class {
        version = ${version}; appliesSince = 1;
        apply() {} query() { return this.version; } snapshot() { return new Uint8Array(); } restore() {}
      }`,
    );
  install(1);
  const options = { peers: 3, machine, restart: false } as const;
  const [owner, old] = [await share(directory, options), await share(directory, options)];
  const session = old.session();
  await session.propose(null, PATIENT);
  const peers = owner.supervisor?.peers ?? expect.unreachable();
  await Promise.all(peers.map((peer) => peer.start()));
  await Promise.all(peers.map((peer) => peer.pause()));
  const giveUp = new AbortController();
  const resent = raftError(session.propose(null, { ...PATIENT, signal: giveUp.signal }));
  // Its message leaves at the end of this iteration.
  await new Promise(setImmediate);
  await Promise.all(peers.map((peer) => peer.crash()));
  install(2);
  await owner.stop();
  expect(await old.query(null, PATIENT)).toBe(2);
  expect(await raftError(old.propose(null, SOON))).toMatchObject(HELD);
  giveUp.abort();
  expect((await resent).outcome).toBe("unknown");
});
