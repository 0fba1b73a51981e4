import { expect, onTestFailed, onTestFinished, test } from "vitest";
import type { Peer } from "../../../../src/actors/app/peer-handle.ts";
import { Supervisor } from "../../../../src/actors/app/supervisor.ts";
import { KvClient } from "../../../../src/cluster/kv/client.ts";
import { parseOptions } from "../../../../src/cluster/options/supervisor-options.ts";
import { allFollow, PATIENT } from "../../fixtures/cluster.ts";

test("a cluster whose every write outlasts the default timeout replaces a peer, and warns once", async () => {
  const warnings: string[] = [];
  const log: string[] = [];
  const note = (line: string) => void log.push(`${performance.now().toFixed(0)} ms: ${line}`);
  const logger = { debug: note, info: note, error: note, warn: (line: string) => void warnings.push(line) };
  onTestFailed(() => console.log([...log, ...warnings].join("\n")));
  const supervisor = await Supervisor.start({ logger });
  onTestFinished(() => supervisor.stop());
  const leader = await allFollow(supervisor);
  const slowDown = ({ id }: Peer) => supervisor.faults.disk(id, { delayMs: 350 });
  for (const peer of supervisor.peers) await slowDown(peer);
  await leader.crash();
  await leader.stop();

  const client = new KvClient(supervisor);
  expect(await client.append("key", "x", PATIENT)).toBe(1);
  const before = new Set(supervisor.peers);
  await supervisor.replacePeer(leader.id);
  // If the new peer were fast and became the leader, it would end the backoff before the warning is due.
  for (const peer of supervisor.peers) if (!before.has(peer)) await slowDown(peer);
  expect(await client.append("key", "x", PATIENT)).toBe(2);
  while (warnings.length === 0) await client.append("key", "x", PATIENT);
  expect(warnings).toEqual([expect.stringMatching(/election timeout of 150 to 300 ms.*set electionMs/)]);
}, 180_000);

test("a given timeout is fixed, even if it equals the default", () => {
  expect(parseOptions({ electionMs: [150, 300] }).maxElectionBackoff).toBeUndefined();
  expect(parseOptions({ electionMs: undefined }).maxElectionBackoff).toBe(5);
});
