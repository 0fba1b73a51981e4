import { setTimeout as sleep } from "node:timers/promises";
import { startProxy } from "./counting-proxy.ts";
import { type Lab, newArchive, startSite } from "./site.ts";

export interface TrafficOptions {
  readonly orders: number;
  readonly writeSeconds: number;
  readonly idleSeconds: number;
}

const WRITES_A_SECOND = 100;
/** Enough for the last tasks to finish, and for either system to send them. */
const SETTLE_MS = 3_000;
const MAX_SHARE = 1 / 5;

/** Counts what each system sends while the service writes, and then while it is idle. They run at the same time. */
export async function measureTraffic(lab: Lab, options: TrafficOptions): Promise<void> {
  const parameters = { part: "traffic", orders: options.orders, "writes/s": WRITES_A_SECOND };
  lab.progress(`traffic, for ${options.writeSeconds + options.idleSeconds} s`);
  const counts = [count(lab, "flotilla", options), lab.sqlite ? count(lab, "sqlite", options) : undefined] as const;
  // After a failure of one, the other still needs its folder.
  await Promise.allSettled(counts);
  const [own, rival] = await Promise.all(counts);
  lab.report({ parameters }, [{ figures: own }]);
  if (own["idle requests"] > 0) lab.fail("an idle app has made requests");
  if (rival === undefined) return;
  const share = own["bytes a write"] / rival["bytes a write"];
  lab.report({ parameters, series: "litestream" }, [{ figures: { ...rival, "bytes: flotilla / this": share } }]);
  if (share > MAX_SHARE) lab.fail("flotilla has uploaded more than a fifth of Litestream's bytes");
}

async function count(lab: Lab, series: "flotilla" | "sqlite", { orders, writeSeconds, idleSeconds }: TrafficOptions) {
  const wait = (ms: number) => sleep(ms, undefined, { signal: lab.signal });
  const url = newArchive(lab);
  await using proxy = await startProxy(lab.minio.port);
  await using site = await startSite(lab, series, orders, proxy.port);
  const { shop } = site;
  await shop.open({});
  await shop.fill();
  await shop.stop();
  await shop.open({ archive: { url } });
  if (series === "sqlite") await (await site.replicate(url, "-once", "-force-snapshot")).finish(lab.signal);
  await using _litestream = series === "sqlite" ? await site.replicate(url) : undefined;
  await shop.archived();
  await wait(SETTLE_MS);
  // The first copy of the state does not count. Later bases and compactions do.
  proxy.take();
  const writes = await shop.writeAt({ rate: WRITES_A_SECOND, seconds: writeSeconds });
  await wait(SETTLE_MS);
  await shop.archived();
  const { bytes, requests } = proxy.take();
  await wait(idleSeconds * 1_000);
  return {
    "bytes a write": bytes / writes,
    "requests/s": requests / writeSeconds,
    "idle requests": proxy.take().requests,
  };
}
