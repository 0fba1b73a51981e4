import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { hashSeed, seededRandom } from "../../../src/base/random.ts";
import { sleep } from "../../../src/base/time/clock.ts";
import { RetryingClient } from "../../../src/services/hosts/connection/etcd.ts";
import { Layout } from "../../../src/services/hosts/layout.ts";
import type { PrefixReader } from "../../../src/services/hosts/log/stored-log.ts";
import { copyPrefix } from "../../../src/services/hosts/moving/live-backup.ts";
import { openBackup } from "../../../src/storage/backup/read-backup.ts";
import { seeds } from "../../built/seed.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { PREFIX, SimHost } from "./sim-host.ts";
import { VirtualTime } from "./virtual-time.ts";

/** A host that writes a snapshot for about every 20 marks, and a reader of its prefix. */
async function setUp(seed: number, compacts: boolean) {
  const random = seededRandom(hashSeed("live backup", seed));
  const time = new VirtualTime();
  const etcd = new ModelEtcd(time, random);
  const host = new SimHost("a", etcd, time, { compacts });
  const requests = new RetryingClient(etcd.client(), time.clock(), new AbortController().signal);
  const marks: string[] = [];
  const mark = async (count: number) => {
    for (let done = 0; done < count; done++) {
      const value = `<${marks.length}>`;
      expect(await host.propose({ op: "append", key: "marks", value })).toHaveProperty("result");
      marks.push(value);
      await sleep(time.clock(), 30);
    }
  };
  const run = async <Result>(work: Promise<Result>) => {
    let isDone = false;
    void Promise.allSettled([work]).then(() => (isDone = true));
    await time.until(() => isDone, 3_600_000, "the work");
    return work;
  };
  /** @param between runs before each request. @returns the marks in the backup, and how often it was begun. */
  const backUp = async (between: (request: number) => Promise<void>) => {
    const layout = new Layout(PREFIX);
    let [count, attempts] = [0, 0];
    const call: PrefixReader["requests"]["call"] = async (method, request, isLarge) => {
      if (request.key === layout.guard) attempts++;
      // The outline is read without delay.
      else if (request.key !== layout.head && (request.key !== layout.manifest || request.keys_only))
        await between(count++);
      return requests.call(method, request, isLarge);
    };
    const [, bytes] = await run(copyPrefix({ requests: { call }, layout }, (backup) => buffer(backup)));
    let text = "";
    for await (const part of (await openBackup(Readable.from([bytes]))).parts) {
      const pieces = part.kind === "state" ? [part.data] : part.batches.map((batch) => batch.bytes);
      text += Buffer.concat(pieces).toString("latin1");
    }
    return { found: text.match(/<\d+>/g) ?? [], attempts };
  };
  await run(mark(50));
  return { random, marks, mark, backUp };
}

test("a backup keeps its revision while the hosts replace their snapshot during each request", async () => {
  const { marks, mark, backUp } = await setUp(1, false);
  const before = [...marks];
  expect(await backUp(() => mark(60))).toEqual({ found: before, attempts: 1 });
});

test("a backup starts over if what it reads is replaced and compacted, and gives up in the end", async () => {
  const { marks, mark, backUp } = await setUp(1, true);
  expect(await backUp((request) => mark(request === 2 ? 80 : 0))).toEqual({ found: marks, attempts: 2 });
  await expect(backUp((request) => mark(request % 2 === 0 ? 80 : 0))).rejects.toMatchObject({ code: "ERR_COMPACTED" });
});

test.each(seeds(2))("seed %i: a backup has all earlier commands, once and in order", async (seed) => {
  const { random, marks, mark, backUp } = await setUp(seed, true);
  for (let round = 0; round < 3; round++) {
    const before = marks.length;
    const { found } = await backUp((request) => mark(request < 8 ? Math.floor(random() ** 3 * 80) : 0));
    expect(found).toEqual(marks.slice(0, Math.max(before, found.length)));
  }
});
