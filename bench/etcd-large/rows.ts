import { randomBytes } from "node:crypto";
import { encode } from "../../src/services/etcd/proto/protobuf.ts";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import type { Sample } from "../../src/tools/bench/harness/figures.ts";
import { timed } from "../../src/tools/bench/harness/meter.ts";
import { rateOf, strictLoop } from "../helpers/strict-loop.ts";
import { type Client, countFields, KVS } from "./client.ts";
import type { Server } from "./server.ts";

export interface Row {
  readonly name: string;
  readonly label: string;
  /** Runs before each run, and is not measured. */
  readonly prepare?: (server: Server) => Promise<unknown>;
  readonly measure: (server: Server) => Promise<Sample["figures"]>;
}

const VALUE = randomBytes(1_024);
const PAGE_KEYS = 500;
const PUTS_A_TXN = 100;
const OUTSTANDING = 64;
const WATCH_STREAMS = 10;
/** From this number of keys on, the rows have their full size. Below it they shrink in proportion. */
const FULL_SIZE = 100_000;

const keyOf = (number: number) => `/registry/pods/${String(number).padStart(8, "0")}`;
const format = (number: number) => number.toLocaleString("en");

/** Puts the first `keys` keys, with 1 KB values. */
export function fill(client: Client, keys: number): Promise<void> {
  return forEachIndex(Math.ceil(keys / PUTS_A_TXN), 8, (txn) => {
    const first = txn * PUTS_A_TXN;
    const success = Array.from({ length: Math.min(PUTS_A_TXN, keys - first) }, (_, at) => ({
      request_put: { key: keyOf(first + at), value: VALUE },
    }));
    return client.call("KV/Txn", encode("TxnRequest", { success }));
  });
}

/**
 * The rows for a store of the given size. Those that write come last, so that the others see the store as it was
 * filled.
 */
export function rowsOf(keys: number): Row[] {
  const scaled = (full: number) => Math.ceil(full * Math.min(1, keys / FULL_SIZE));
  const put = encode("PutRequest", { key: "small", value: VALUE.subarray(0, 100) });
  return [
    restart("restart-ends", 'restart with `verify: "ends"`', "ends"),
    restart("restart-full", 'restart with `verify: "full"`', "full"),
    restart("restart", "restart with the default"),
    paging(keys, scaled(2_000)),
    largeRange(scaled(100_000)),
    smallCalls("ranges", "KV/Range", encode("RangeRequest", { key: keyOf(0) }), scaled(2_000)),
    smallCalls("puts", "KV/Put", put, scaled(2_000)),
    lateWatchers(scaled(1_000), scaled(20_000)),
    watchedDelete(scaled(100_000)),
  ];
}

function restart(name: string, label: string, verify?: "ends" | "full"): Row {
  return { name, label, prepare: (server) => server.stop(), measure: (server) => duration(() => server.start(verify)) };
}

/** Lists all keys as Kubernetes does, repeating for at least `leastMs`, since /proc counts in steps of 10 ms. */
function paging(keys: number, leastMs: number): Row {
  const measure = async (server: Server) => {
    const revision = await server.client.revision();
    const [before, begin] = [server.cpuSeconds(), performance.now()];
    let pages = 0;
    do {
      for (let first = 0; first < keys; first += PAGE_KEYS, pages++) {
        const key = first === 0 ? "/registry/pods/" : `${keyOf(first - 1)}\0`;
        const request = encode("RangeRequest", { key, range_end: "/registry/pods0", limit: PAGE_KEYS, revision });
        await range(server.client, request, Math.min(PAGE_KEYS, keys - first));
      }
    } while (performance.now() - begin < leastMs);
    return { "CPU ms": ((server.cpuSeconds() - before) * 1_000) / pages };
  };
  return { name: "page", label: `a page of ${PAGE_KEYS} keys`, measure };
}

function largeRange(keys: number): Row {
  const request = encode("RangeRequest", { key: keyOf(0), range_end: keyOf(keys) });
  const measure = ({ client }: Server) => duration(() => range(client, request, keys));
  return { name: "large-range", label: `a range of ${format(keys / 1_000)} MB`, measure };
}

/**
 * Repeats a call for `ms`, after a warm-up of the same length. This client affects the rate, but hardly the CPU time.
 */
function smallCalls(name: string, method: string, request: Uint8Array, ms: number): Row {
  const load = async (server: Server) => {
    const loop = { outstanding: OUTSTANDING, warmUp: 0, seconds: ms / 1_000, counter: () => server.cpuSeconds() };
    const run = await strictLoop(() => server.client.call(method, request), loop);
    return { "calls/s": rateOf(run), "CPU µs a call": (run.counted * 1e6) / run.done };
  };
  return { name, label: `small ${name}, ${OUTSTANDING} outstanding`, prepare: load, measure: load };
}

/** Each watcher watches a different key, and the revisions are 1 KB puts to these keys in rotation. */
function lateWatchers(watchers: number, revisions: number): Row {
  const watched = (number: number) => `/watched/${number % watchers}`;
  const prepare = ({ client }: Server) =>
    forEachIndex(revisions, OUTSTANDING, (at) =>
      client.call("KV/Put", encode("PutRequest", { key: watched(at), value: VALUE })),
    );
  const measure = async ({ client }: Server) => {
    const start_revision = (await client.revision()) - revisions + 1;
    const streams = Math.min(WATCH_STREAMS, watchers);
    const catchUp = async (stream: number) => {
      const own = Array.from({ length: watchers }, (_, at) => at).filter((at) => at % streams === stream);
      const watch = client.watch(own.reduce((sum, at) => sum + Math.ceil((revisions - at) / watchers), 0));
      for (const at of own)
        watch.send(encode("WatchRequest", { create_request: { key: watched(at), start_revision } }));
      await watch.complete.finally(watch.cancel);
    };
    return duration(() => forEachIndex(streams, streams, catchUp));
  };
  const label = `${format(watchers)} watchers, ${format(revisions)} revisions behind`;
  return { name: "watchers", label, prepare, measure };
}

/** The time from the request until it has completed and a watcher has received all events. */
function watchedDelete(keys: number): Row {
  const deleted = { key: keyOf(0), range_end: keyOf(keys) };
  const measure = async ({ client }: Server) => {
    const watch = client.watch(keys);
    const create_request = { key: "/registry/pods/", range_end: "/registry/pods0" };
    watch.send(encode("WatchRequest", { create_request }));
    await watch.created;
    const request = encode("DeleteRangeRequest", deleted);
    return duration(() => Promise.all([client.call("KV/DeleteRange", request), watch.complete])).finally(watch.cancel);
  };
  const prepare = async ({ client }: Server) => {
    const first = await client.call("KV/Range", encode("RangeRequest", { key: keyOf(0) }));
    if (!countFields(first)[KVS]) await fill(client, keys);
  };
  return { name: "delete", label: `delete ${format(keys)} keys with a watcher`, prepare, measure };
}

async function range(client: Client, request: Uint8Array, expectedKeys: number): Promise<void> {
  const found = countFields(await client.call("KV/Range", request))[KVS] ?? 0;
  if (found !== expectedKeys) throw new Error(`a range returned ${found} keys instead of ${expectedKeys}`);
}

async function duration(act: () => Promise<unknown>) {
  return { ms: await timed(act) };
}
