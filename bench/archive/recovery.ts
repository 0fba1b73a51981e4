import { setTimeout as sleep } from "node:timers/promises";
import type { Bucket } from "../../src/cluster/archive/buckets/bucket.ts";
import { openBucket } from "../../src/cluster/archive/buckets/open-bucket.ts";
import type { Contestant } from "../../src/tools/bench/harness/rounds.ts";
import { compareWithFirst } from "../helpers/script.ts";
import { type Lab, newArchive, type Site, startSite } from "./site.ts";

/** What an order takes in a backup, with its two lines and its index entries. */
const ORDER_BYTES = 410;
const FOLDERS = ["log", "bases", "data", "takeovers"];

/**
 * Measures the time from an empty directory to the answer of the first call, including the start of Node.js. It does so
 * just after a base, and with as much log as there can be before the next. SQLite gets the same number of writes.
 */
export async function measureRecovery(lab: Lab, megabytes: number, runs: number): Promise<void> {
  const orders = Math.round((megabytes * 1e6) / (ORDER_BYTES + 2 * lab.textBytes));
  const [url, rivalUrl] = [newArchive(lab), newArchive(lab)];
  await using own = await startSite(lab, "flotilla", orders);
  await using rival = lab.sqlite === undefined ? undefined : await startSite(lab, "sqlite", orders);
  const bucket = await openBucket(url);
  using _closing = { [Symbol.dispose]: () => bucket.close() };

  async function compare(moment: string, writes: number): Promise<void> {
    const files = await filesOf(bucket);
    const flotilla = async () => {
      const sample = await timeFirstCall(lab, "flotilla", url, await own.shop.anyId());
      // Undoes the takeover.
      await rewind(bucket, files);
      return sample;
    };
    const contestants: Contestant[] = [{ series: "flotilla", run: flotilla }];
    if (rival !== undefined) {
      const run = async () => timeFirstCall(lab, "sqlite", rivalUrl, await rival.shop.anyId());
      contestants.push({ series: "litestream", run });
    }
    await compareWithFirst(lab, { parameters: { part: "recovery", MB: megabytes, moment, writes }, runs }, contestants);
  }

  lab.progress(`recovery: storing ${orders} orders`);
  for (const { shop } of rival === undefined ? [own] : [own, rival]) {
    await shop.open({});
    await shop.fill();
  }
  await own.shop.stop();
  await own.shop.open({ archive: { url } });
  await own.shop.archived();
  await own.shop.stop();
  await (await rival?.replicate(rivalUrl, "-once", "-force-snapshot"))?.finish(lab.signal);
  await compare("after a base", 0);

  const writes = await writeUntilBase(lab, own, bucket, Math.max(1_000, Math.round(orders / 25)));
  if (rival !== undefined) {
    {
      await using _litestream = await rival.replicate(rivalUrl);
      await rival.shop.write(writes);
    }
    await (await rival.replicate(rivalUrl, "-once")).finish(lab.signal);
  }
  await compare("before a base", writes);
}

async function timeFirstCall(lab: Lab, series: "flotilla" | "sqlite", url: string, id: string) {
  const began = performance.now();
  await using site = await startSite(lab, series, 0);
  if (series === "sqlite") await site.restore(url);
  await site.shop.open({ archive: { url, restore: true } });
  await site.shop.check(id);
  return { figures: { seconds: (performance.now() - began) / 1_000 } };
}

/** Writes until the next base begins, and then rewinds the archive by one step. @returns the writes that it has. */
async function writeUntilBase(lab: Lab, { shop }: Site, bucket: Bucket, step: number): Promise<number> {
  await shop.open({ archive: { url: bucket.url } });
  let files = await filesOf(bucket);
  for (let writes = 0; ; writes += step) {
    lab.progress(`recovery: ${writes} writes since the base`);
    await shop.write(step);
    await shop.archived();
    // A base that is due needs a moment for its first piece.
    await sleep(step / 20, undefined, { signal: lab.signal });
    const later = await filesOf(bucket);
    if ([...later].some((name) => name.startsWith("data/") && !files.has(name))) {
      await shop.stop();
      await rewind(bucket, files);
      return writes;
    }
    files = later;
  }
}

async function filesOf(bucket: Bucket): Promise<Set<string>> {
  const files = new Set<string>();
  for (const folder of FOLDERS) for await (const name of bucket.list(folder)) files.add(`${folder}/${name}`);
  return files;
}

/** Files never change, so deleting the later ones gives the archive of an earlier moment. */
async function rewind(bucket: Bucket, files: ReadonlySet<string>): Promise<void> {
  await bucket.delete([...(await filesOf(bucket))].filter((name) => !files.has(name)));
}
