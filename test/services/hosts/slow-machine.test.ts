import { expect, it } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { createMachineCalls, MachineCalls } from "../../../src/cluster/threads/machine-calls.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { type Outcome, SimHost } from "./sim-host.ts";
import { VirtualTime } from "./virtual-time.ts";

async function start(onApply: (time: VirtualTime) => void = () => {}) {
  const time = new VirtualTime();
  const calls = new MachineCalls(createMachineCalls(1), 0);
  const snapshotCalls: string[] = [];
  const machine = {
    apply(command: unknown) {
      onApply(time);
      return command;
    },
    query() {},
    *snapshot() {
      for (let chunk = 0; chunk < 2; chunk++) {
        snapshotCalls.push(calls.current.call);
        yield Uint8Array.of(chunk);
      }
    },
    restore() {},
  };
  const host = new SimHost("h", new ModelEtcd(time, seededRandom(1)), time, { machine, kinds: ["own"], calls });
  await time.until(() => host.isUp, 60_000, "the start");
  return { time, host, calls, snapshotCalls };
}

it("a host sends the result of a slow command before it applies the rest of the batch", async () => {
  const outcomes: Outcome[] = [];
  const answeredBefore: number[] = [];
  const { time, host } = await start((time) => {
    answeredBefore.push(outcomes.length);
    time.spend(10);
  });
  const commands = [0, 1, 2, 3, 4];
  host.proposeAll(commands, (at, outcome) => {
    outcomes[at] = outcome;
  });
  await time.until(() => outcomes.length === commands.length, 60_000, "the results");
  expect(answeredBefore).toEqual(commands);
  expect(outcomes).toEqual(commands.map((result) => ({ result })));
});

it("a host takes its snapshots under the watchdog", async () => {
  const { time, host, calls, snapshotCalls } = await start();
  await time.settled(host.propose(1));
  await time.settled(host.stop());
  expect(snapshotCalls.slice(-2)).toEqual(["snapshot", "snapshot"]);
  expect(calls.current.call).toBe("none");
});
