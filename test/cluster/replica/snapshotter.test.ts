import * as fc from "fast-check";
import { expect, it } from "vitest";
import { Snapshotter } from "../../../src/cluster/replica/snapshotter.ts";
import type { SnapshotInfo } from "../../../src/raft/snapshot-info.ts";

const HEAD = { index: 7, term: 2, time: 1, configuration: { voters: ["a"] }, version: 0 };

function machineOf(pieces: Iterable<Uint8Array>) {
  return { snapshot: () => pieces };
}

/** Copies the staged chunks, as a save does, and has a clock of its own. */
function taker() {
  const staged: Uint8Array[] = [];
  const completed: SnapshotInfo[] = [];
  return {
    staged,
    completed,
    stageChunk(number: number, data: Uint8Array): boolean {
      expect(number).toBe(staged.length);
      staged.push(data.slice());
      return true;
    },
    completeSnapshot: (info: SnapshotInfo) => void completed.push(info),
  };
}

it("cuts pieces of any size into chunks of one size, with nothing lost or repeated", async () => {
  const sizes = fc.array(fc.oneof(fc.nat(1_000), fc.nat(700_000), fc.constantFrom(0, 128 << 10, 256 << 10)), {
    maxLength: 4,
  });
  await fc.assert(
    fc.property(sizes, (lengths) => {
      let next = 0;
      const pieces = lengths.map((length) => Uint8Array.from({ length }, () => next++ % 251));
      const to = taker();
      const snapshotter = new Snapshotter(machineOf(pieces), HEAD);
      while (!snapshotter.step(to, () => 0));
      expect(Buffer.concat(to.staged).equals(Buffer.concat(pieces))).toBe(true);
      expect(to.staged.slice(0, -1).every(({ byteLength }) => byteLength === 128 << 10)).toBe(true);
      const bytes = lengths.reduce((sum, length) => sum + length, 0);
      expect(to.completed).toEqual([{ ...HEAD, chunks: to.staged.length, bytes }]);
    }),
    { numRuns: 15 },
  );
});

it("pauses four times as long as a working iteration took, and iterations during the pause do not prolong it", () => {
  const to = taker();
  const pieces = Array.from({ length: 3 }, () => new Uint8Array(128 << 10));
  const snapshotter = new Snapshotter(machineOf(pieces), HEAD);
  const turn = (from: number, tookMs: number) => {
    snapshotter.step(to, () => from);
    snapshotter.rest(from + tookMs, tookMs);
    return to.staged.length;
  };
  expect(turn(100, 10)).toBe(1);
  expect(snapshotter.wakeAt).toBe(150);
  for (const now of [115, 125, 135]) expect(turn(now, 10)).toBe(1);
  expect(snapshotter.wakeAt).toBe(150);
  expect(turn(156, 1)).toBe(2);
  expect(snapshotter.wakeAt).toBe(161);
});

it("in a hurry, puts 16 chunks into a save, does not pause, and overwrites no chunk before it is saved", () => {
  const pieces = Array.from({ length: 60 }, (_, at) => new Uint8Array(10).fill(at));
  const snapshotter = new Snapshotter(machineOf(pieces), HEAD, 10);
  const unsaved: Uint8Array[] = [];
  const saves: Uint8Array[][] = [];
  const to = { stageChunk: (_: number, data: Uint8Array) => unsaved.push(data) > 0, completeSnapshot() {} };
  for (const how of ["step", "hurry", "hurry", "step", "hurry", "hurry"] as const) {
    snapshotter[how](to, () => 0);
    snapshotter.rest(0, 10);
    saves.push(unsaved.splice(0).map((data) => data.slice()));
    expect(snapshotter.wakeAt).toBe(how === "step" ? 40 : Number.NEGATIVE_INFINITY);
  }
  expect(saves.map(({ length }) => length)).toEqual([1, 16, 16, 1, 16, 11]);
  expect(Buffer.concat(saves.flat())).toEqual(Buffer.concat(pieces));
  expect(snapshotter.isComplete).toBe(true);
});
