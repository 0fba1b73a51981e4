import type { RaftRecord } from "../../../src/actors/recording/record.ts";
import { RecordedRaft } from "../../../src/actors/recording/recorded-raft.ts";
import { MemoryRecord } from "../../../src/tools/testing/memory-record.ts";
import type { MakeRaft } from "../../raft/harness.ts";
import { Schedule } from "../../raft/schedule.ts";

/** Returns a function that makes recorded peers, and one that returns the record of each. */
export function recording(): { readonly make: MakeRaft; readonly records: () => RaftRecord[] } {
  const sinks: MemoryRecord[] = [];
  return {
    make: (options, disk, now) => {
      const sink = new MemoryRecord();
      sinks.push(sink);
      const { incarnation } = disk;
      return new RecordedRaft({ ...options, incarnation }, disk.stored(), disk, { now: () => now }, { sink });
    },
    records: () => sinks.map(({ record }) => record),
  };
}

/** Records a random schedule with all kinds of faults, until all faults are over. A seed always gives the same one. */
export function recordSchedule(size: number, seed: number, steps = 300): RaftRecord[] {
  const { make, records } = recording();
  const schedule = new Schedule(size, make);
  for (let i = 1; i <= steps; i++) schedule.step(Math.imul(seed * 100_003 + i, 0x9e3779b1) >>> 2);
  schedule.settle();
  return records();
}
