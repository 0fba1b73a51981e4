import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { pay, walletOf } from "../machine/fixtures/releases.ts";
import { applied, PATIENT, raftError, startCluster, temporaryFolder } from "./fixtures/cluster.ts";

/** A replay is reported by the third sample, and samples are a second apart. */
const FOUR_SAMPLES_MS = 4_500;

/** A cluster in which only p1 runs. It has restarted with committed entries that it has not applied. */
async function withoutMajority(durable: boolean, takesSnapshot: boolean) {
  const lines: string[] = [];
  const note = (line: string) => void lines.push(line);
  const supervisor = await startCluster({
    directory: temporaryFolder(),
    durability: "process",
    machine: walletOf({ version: 1, appliesSince: 1, durable }),
    logger: { debug() {}, info: note, warn: note, error: note },
  });
  await pay(supervisor, 1, 2);
  if (takesSnapshot) await supervisor.snapshot(PATIENT);
  await pay(supervisor, 3, 4);
  const first = supervisor.peer("p1");
  await applied(first, (await supervisor.propose(5)).index);
  for (const peer of supervisor.peers) await peer.stop();
  await first.start();
  return { supervisor, lines };
}

test("a peer that waits for a leader is not replaying, whatever state it has restarted from", async () => {
  const clusters = [
    await withoutMajority(false, false),
    await withoutMajority(false, true),
    await withoutMajority(true, true),
  ];
  await sleep(FOUR_SAMPLES_MS);
  for (const { supervisor, lines } of clusters) {
    const { message } = await raftError(supervisor.propose(1, { timeoutMs: 50 }));
    const { problems } = await supervisor.health({ timeoutMs: 50 });
    const texts = [message, ...problems.map(({ code }) => code), ...lines];
    expect(texts.filter((text) => text.includes("replay"))).toEqual([]);
  }
  const { lastApplied, commitIndex } = await (clusters[0]?.supervisor.peer("p1").status() ?? expect.unreachable());
  expect(lastApplied).toBeLessThan(commitIndex);
});
