import { expect, it } from "vitest";
import { sleep } from "../../../src/base/time/clock.ts";
import { SnapshotSchedule } from "../../../src/services/hosts/snapshots/snapshot-schedule.ts";
import { VirtualTime } from "./virtual-time.ts";

it("writes a snapshot that became due during the previous attempt, although no further batch comes", async () => {
  const time = new VirtualTime();
  const clock = time.clock();
  const sizes = { generation: 0, snapshot: 0, log: 100 };
  const schedule = new SnapshotSchedule({
    clock,
    sizes,
    minLogBytes: 100,
    maxLogBytes: () => 1_000,
    async write() {
      const { log } = sizes;
      await sleep(clock, 50);
      sizes.generation++;
      sizes.log -= log;
    },
  });
  schedule.grown(true);
  await time.pass(10);
  sizes.log += 100;
  schedule.grown(true);
  await time.pass(60_000);
  expect(sizes).toMatchObject({ generation: 2, log: 0 });
});
