import { expect, onTestFinished, test } from "vitest";
import { Supervisor } from "../../../src/actors/supervisor.ts";
import { KvClient } from "../../../src/kv/client.ts";
import { parseOptions } from "../../../src/options/supervisor-options.ts";
import { allFollow, PATIENT } from "../fixtures/cluster.ts";

test("a cluster whose every write outlasts the default timeout replaces a peer, and warns once", async () => {
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, error() {}, warn: (line: string) => void warnings.push(line) };
  const supervisor = await Supervisor.start({ machine: new URL("../fixtures/slow-disk.ts", import.meta.url), logger });
  onTestFinished(() => supervisor.stop());
  const leader = await allFollow(supervisor);
  for (const peer of supervisor.peers) await peer.query({ flushMs: 350 }, { consistency: "local" });
  await leader.crash();
  await leader.stop();

  const client = new KvClient(supervisor);
  expect(await client.append("key", "x", PATIENT)).toBe(1);
  await supervisor.replacePeer(leader.id);
  expect(await client.append("key", "x", PATIENT)).toBe(2);
  while (warnings.length === 0) await client.append("key", "x", PATIENT);
  expect(warnings).toEqual([expect.stringMatching(/election timeout of 150 to 300 ms.*set electionMs/)]);
}, 180_000);

test("a given timeout is fixed, even if it equals the default", () => {
  expect(parseOptions({ electionMs: [150, 300] }).maxElectionBackoff).toBeUndefined();
  expect(parseOptions({ electionMs: undefined }).maxElectionBackoff).toBe(5);
});
