import { expect, inject, it, vi } from "vitest";
import { HOLD_LIMIT } from "../../../../src/actors/transport/held-packets.ts";
import { type SimulatedClusterOptions, simulateCluster } from "../../../../src/tools/testing/index.ts";
import { scriptedFaults } from "./cases.ts";

const start = (options = {}) => simulateCluster({ seed: inject("seed"), ...(options as SimulatedClusterOptions) });

scriptedFaults(start);

it("a forgotten hold stops growing, and warns once", async () => {
  const logger = { debug() {}, info() {}, warn: vi.fn(), error() {} };
  await using cluster = await start({ peers: 5, heartbeatMs: 1, logger });
  const { id: leader } = await cluster.checkOneLeader();
  const hold = await cluster.faults.hold({ to: cluster.peers.find(({ id }) => id !== leader)?.id });
  for (let seconds = 0; seconds < 30; seconds += 5) await cluster.clock.advance(5_000);
  expect(JSON.stringify(logger.warn.mock.calls).match(/and drops further ones/g)).toHaveLength(1);
  const messages = await Promise.all(Array.from({ length: HOLD_LIMIT.messages }, () => hold.next()));
  const next = hold.next();
  await cluster.clock.advance(100);
  expect(await Promise.race([next, "none"])).toBe("none");
  await messages[0]?.drop();
  await expect(next).resolves.toHaveProperty("type");
});

it.for(["from", "to", "type"])("a hold warns of an empty list in %s", async (name) => {
  const logger = { debug() {}, info() {}, warn: vi.fn(), error() {} };
  await using cluster = await start({ logger });
  await cluster.faults.hold({ [name]: [] });
  expect(JSON.stringify(logger.warn.mock.calls)).toContain(`hold: ${name}`);
});

it("a seed repeats a scripted run", async () => {
  async function play() {
    await using cluster = await start();
    const hold = await cluster.faults.hold();
    const seen: string[] = [];
    for await (const message of hold) {
      if (seen.push(`${cluster.clock.now()} ${JSON.stringify(message)}`) === 60) break;
      await (seen.length % 5 === 0 ? message.drop() : message.deliver());
    }
    return seen;
  }
  expect(await play()).toEqual(await play());
});
