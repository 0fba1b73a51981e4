import { expect, test } from "vitest";
import { ResultComparison } from "../../../../src/actors/supervision/healing/result-comparison.ts";
import type { EventData } from "../../../../src/cluster/monitoring/cluster-event.ts";
import { ResultRanges } from "../../../../src/cluster/replica/result-ranges.ts";
import { allUp, PATIENT, Recorder, startCluster } from "../../fixtures/cluster.ts";

/** Peers of a log with a command every 30 ms. */
function compared() {
  const events: EventData[] = [];
  const comparison = new ResultComparison((event) => events.push(event));
  const peer = (id: string, wrongAt?: number) => {
    const replica = { restoredAt: 0 };
    const ranges = new ResultRanges(replica, (reported) => comparison.take(id, reported));
    const apply = (from: number, to: number) => {
      for (let index = from; index <= to; index++) {
        ranges.executed(index === wrongAt ? 0 : index, { index, term: 1, time: 30 * index });
      }
    };
    return { replica, ranges, apply };
  };
  return { events, peer };
}

test("correct peers agree, wherever they start, install a snapshot or report", () => {
  const { events, peer } = compared();
  for (let at = 1; at <= 12; at++) {
    const [reporting, starting, installing] = [peer("p1"), peer("p2"), peer("p3")];
    reporting.apply(1, at);
    reporting.ranges.flush();
    reporting.apply(at + 1, 20);
    starting.apply(at, 20);
    installing.apply(1, at);
    installing.replica.restoredAt = at + 1;
    installing.apply(at + 2, 20);
    for (const { ranges } of [reporting, starting, installing]) ranges.flush();
  }
  expect(events).toEqual([]);
});

test("each pair that differs is reported once, although the peers report at other entries", () => {
  const { events, peer } = compared();
  for (const [id, every, wrongAt] of [
    ["p1", 5],
    ["p2", 7, 11],
    ["p3", 35],
    ["p2", 7, 21],
  ] as const) {
    const { ranges, apply } = peer(id, wrongAt);
    for (let from = 1; from <= 35; from += every) {
      apply(from, from + every - 1);
      ranges.flush();
    }
  }
  const error = { code: "ERR_DIVERGED", message: expect.stringContaining("10 to 13") };
  expect(events).toMatchObject([
    { type: "results-differ", peer: "p2", other: "p1", error },
    { type: "results-differ", peer: "p3", other: "p2", error },
  ]);
});

test("a peer reports a second after a command, and then rests", () => {
  const { ranges, apply } = compared().peer("p1");
  apply(1, 2);
  ranges.continue(0);
  expect(ranges.wakeAt).toBe(1_000);
  ranges.continue(1_000);
  expect(ranges.wakeAt).toBe(Number.POSITIVE_INFINITY);
});

test("a durable machine in a temporary directory is compared too, and the log has the difference", async () => {
  const source = `export default class {
    durable = true; queries = 0;
    apply() { return this.queries; }
    query() { this.queries++; }
  }`;
  const errors: string[] = [];
  const logger = { debug() {}, info() {}, warn() {}, error: (line: string) => void errors.push(line) };
  const machine = `data:text/javascript,${encodeURIComponent(source)}`;
  const cluster = await startCluster({ machine, logger, peers: 2 });
  await allUp(cluster);
  const recorder = new Recorder(cluster);
  await cluster.peer("p1").query(null, { ...PATIENT, consistency: "local" });
  const { index } = await cluster.session().propose(null, PATIENT);
  await recorder.wait("results-differ");
  expect(errors).toEqual([expect.stringMatching(new RegExp(`ERR_DIVERGED: p1 and p2 .* entry ${index}\\b`))]);
  expect((await cluster.health(PATIENT)).problems.map(({ code }) => code)).toContain("results-differ");
});
