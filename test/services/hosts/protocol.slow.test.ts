import { describe, expect, it } from "vitest";
import { hashSeed, seededRandom } from "../../../src/base/random.ts";
import { is } from "../../../src/services/hosts/connection/etcd.ts";
import { seeds } from "../../built/seed.ts";
import { ModelEtcd, NONE } from "./model-etcd.ts";
import { SimHost } from "./sim-host.ts";
import { VirtualTime } from "./virtual-time.ts";

const TROUBLES = {
  loseRequest: 0.01,
  loseReply: 0.02,
  late: 0.02,
  breakWatch: 0.01,
  pause: 0.003,
  exhausted: 0.005,
  refuseWatch: 0.1,
  skipEvent: 0.01,
};
const QUOTA_BYTES = 1_000_000;

/** Hosts that append their marks to one text, through everything that may go wrong. */
async function run(seed: number): Promise<void> {
  const random = seededRandom(hashSeed("hosts", seed));
  const time = new VirtualTime();
  const etcd = new ModelEtcd(time, random);
  etcd.troubles = TROUBLES;
  let started = 0;
  if (seed % 2 === 1) etcd.compactEvery(2_000);
  const isRestored = seed % 5 >= 3;
  etcd.quotaBytes = QUOTA_BYTES;
  const start = () =>
    new SimHost(`łódź/${++started}`, etcd, time, { aheadMs: random() < 0.3 ? 3_660_000 : 0, quotaBytes: QUOTA_BYTES });
  const ended: Pick<SimHost, "failure" | "isUp">[] = [];
  const hosts = [start(), start(), start()];
  const acknowledged = new Set<string>();
  const refused = new Set<string>();
  const proposed = new Set<string>();
  const wrongReads: string[] = [];
  const act = (host: SimHost) => {
    const mark = `<${proposed.size}>`;
    proposed.add(mark);
    void host.propose({ op: "append", key: "marks", value: mark }).then((outcome) => {
      if ("result" in outcome) acknowledged.add(mark);
      else refused.add(mark);
    });
    if (random() > 0.2) return;
    const before = [...acknowledged];
    void host.query({ op: "get", key: "marks" }).then((outcome) => {
      const text = String("result" in outcome ? outcome.result : "");
      wrongReads.push(...before.filter((known) => !text.includes(known)));
    });
  };
  for (let step = 0; step < 300; step++) {
    await time.pass(random() ** 3 * 400);
    if (random() < 0.005) await time.pass(30_000);
    // Another user of etcd fills it for a moment.
    etcd.bytes = acknowledged.size > 0 && random() < 0.01 ? QUOTA_BYTES : 0;
    if (isRestored && acknowledged.size > 20 && random() < 0.02) etcd.restore(etcd.changes - Math.floor(random() * 20));
    const at = Math.floor(random() * hosts.length);
    const host = hosts[at];
    if (host === undefined) continue;
    if (random() < 0.02 || host.failure !== undefined) {
      ended.push({ failure: host.failure, isUp: host.isUp });
      if (is(host.failure, "noSpace")) etcd.disarm();
      if (host.isUp && random() < 0.5) void host.stop();
      else host.kill();
      hosts[at] = start();
    } else act(host);
  }
  etcd.troubles = NONE;
  etcd.bytes = 0;
  await time.pass(60_000);
  // Only a running host clears etcd's alarm. One that starts meanwhile refuses commands, or a new prefix, with its cause.
  if (hosts.every(({ failure }) => failure !== undefined)) etcd.disarm();
  const last = start();
  await time.until(() => last.failure !== undefined || last.isUp, 60_000, "the last host");
  const texts: string[] = [];
  for (const host of [...hosts.filter(({ failure }) => failure === undefined), last]) {
    const answer = host.query({ op: "get", key: "marks" }).then((outcome) => texts.push(JSON.stringify(outcome)));
    const before = texts.length;
    await time.until(() => texts.length > before, 30_000, "an answer");
    await answer;
  }
  expect(new Set(texts).size, "different states").toBe(1);
  const marks: string[] = (texts[0] ?? "").match(/<\d+>/g) ?? [];
  expect(new Set(marks).size, "marks that were written twice").toBe(marks.length);
  // A restored backup loses what was done since.
  if (!isRestored)
    expect(
      [...acknowledged].filter((mark) => !marks.includes(mark)),
      "lost",
    ).toEqual([]);
  expect(
    [...refused].filter((mark) => marks.includes(mark)),
    "refused but written",
  ).toEqual([]);
  if (!isRestored) expect(wrongReads).toEqual([]);
  // A host that has fallen behind a snapshot loads that, and one cannot begin anew in a full etcd that was restored
  // to before the first start. Nothing else here is a reason to fail.
  for (const { failure, isUp } of [...ended, ...hosts, last]) {
    const isStartRefused = isRestored && !isUp && is(failure, "noSpace");
    if (failure !== undefined && !isStartRefused)
      expect(failure).toMatchObject({
        code: expect.stringMatching(isRestored ? /ERR_COMPACTED|ERR_STORAGE_LOST/ : /ERR_COMPACTED/),
      });
  }
  expect(acknowledged.size).toBeGreaterThan(50);
  const mark = last
    .propose({ op: "put", key: "after", value: 1 })
    .then((outcome) => texts.push(JSON.stringify(outcome)));
  const before = texts.length;
  await time.until(() => texts.length > before, 30_000, "a command at the end");
  await mark;
  expect(texts.at(-1)).toContain("result");
}

describe("hosts that share a log in etcd", () => {
  it.each(seeds(10, 0))("lose nothing and double nothing, seed %i", (seed) => run(seed));
});
