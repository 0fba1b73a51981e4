import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { program } from "commander";
import { median } from "../src/base/quantiles.ts";
import { messageOf } from "../src/base/thrown.ts";
import { decode, encode } from "../src/services/etcd/proto/protobuf.ts";
import { subfolder } from "../src/tools/bench/harness/folder.ts";
import { EtcdClient, type Reply } from "../test/services/etcd/client.ts";
import { markTraces, type Traces } from "./etcd/traces.ts";
import { Client } from "./etcd-large/client.ts";

const DEFAULT_URL = "http://127.0.0.1:2379";
program
  .name("npx tsx bench/etcd.ts")
  .description(
    "Measures an etcd, either flotilla's or etcd itself. It writes two keys and grants many leases there, and removes " +
      "them at the end, also after Ctrl-C or an error. It needs h2load (Debian: nghttp2-client), since a client in " +
      "Node.js takes longer for a call than the server.",
  )
  .argument("[URL]", "where it listens", DEFAULT_URL)
  .option("--quick", "makes only a few calls, to check the setup")
  .parse();
const flags = program.opts<{ quick?: true }>();
const [host = DEFAULT_URL] = program.args;

const OUTSTANDING = [
  { connections: 1, streams: 1 },
  { connections: 4, streams: 16 },
  { connections: 10, streams: 100 },
];
const SECONDS = 4;
/** Seconds of warm-up for V8's optimizer. */
const WARM_UP = 8;
/** For how long puts are watched, once to warm up and once to measure. */
const WATCH_MS = flags.quick ? 100 : SECONDS * 1_000;
const WATCHERS = 1_000;
const WATCH_STREAMS = 10;

const interruption = new AbortController();
const { signal } = interruption;

/** Repeats one call. @returns the calls per second at each level of concurrency. */
async function measure(method: string, message: Uint8Array): Promise<string[]> {
  await using folder = await subfolder({ folder: tmpdir() }, "flotilla-bench-");
  const body = join(folder.path, "body");
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  await writeFile(body, Buffer.concat([prefix, message]));
  const headers = ["-H", "content-type: application/grpc", "-H", "te: trailers"];
  const request = [...headers, "-d", body, `${host}/etcdserverpb.${method}`];
  const rates: string[] = [];
  for (const { connections, streams } of OUTSTANDING) {
    const length = flags.quick ? [`-n${connections * streams}`] : [`-D${SECONDS}`, `--warm-up-time=${WARM_UP}`];
    const load = ["-t1", `-c${connections}`, `-m${streams}`, ...length];
    const { stdout } = await promisify(execFile)("h2load", [...load, ...request], { signal });
    const [, rate] = /finished in .*?, ([\d.]+) req\/s/.exec(stdout) ?? [];
    const [, failed] = /(\d+) failed/.exec(stdout) ?? [];
    if (rate === undefined || failed !== "0") throw new Error(`h2load: ${stdout}`);
    rates.push(Math.round(Number(rate)).toLocaleString("en"));
  }
  return rates;
}

/** @returns the median time in ms until a thousand watchers of a key have received a put. */
async function watch(client: EtcdClient, key: string): Promise<number> {
  const streams = Array.from({ length: WATCH_STREAMS }, () => client.stream("Watch", "Watch"));
  try {
    for (const stream of streams) {
      for (let at = 0; at < WATCHERS / WATCH_STREAMS; at++) stream.send({ create_request: { key: Buffer.from(key) } });
      for (let at = 0; at < WATCHERS / WATCH_STREAMS; at++) await stream.next();
    }
    const latencies: number[] = [];
    const begin = performance.now();
    for (let round = 0; latencies.length === 0 || performance.now() - begin < 2 * WATCH_MS; round++) {
      signal.throwIfAborted();
      const from = performance.now();
      const received = streams.map(async (stream) => {
        for (let events = 0; events < WATCHERS / WATCH_STREAMS; )
          events += ((await stream.next()) as Reply).events.length;
      });
      await Promise.all([client.put(key, String(round)), ...received]);
      // The first puts warm up Node and Go.
      if (from - begin > WATCH_MS) latencies.push(performance.now() - from);
    }
    return median(latencies);
  } finally {
    for (const stream of streams) stream.end();
  }
}

async function measureAll(client: Client, { prefix, ttl }: Traces): Promise<void> {
  const key = `${prefix}key`;
  const grant = encode("LeaseGrantRequest", { TTL: ttl });
  const { ID } = decode("LeaseGrantResponse", Buffer.concat(await client.call("Lease/LeaseGrant", grant)));
  const calls = {
    put: ["KV/Put", encode("PutRequest", { key, value: Buffer.alloc(100, "x") })],
    range: ["KV/Range", encode("RangeRequest", { key })],
    "grant a lease": ["Lease/LeaseGrant", grant],
    "renew a lease": ["Lease/LeaseKeepAlive", encode("LeaseKeepAliveRequest", { ID })],
  } as const;
  console.log("calls a second, with 1, 64 and 1,000 outstanding");
  for (const [name, [method, message]] of Object.entries(calls)) {
    const rates = await measure(method, message);
    console.log(`${name}: ${rates.join(", ")}`);
  }
  const watcher = new EtcdClient(host);
  const ms = await watch(watcher, `${prefix}watched`).finally(() => watcher.close());
  console.log(`${WATCHERS} watchers of a key receive a put after ${ms.toFixed(1)} ms (median)`);
}

async function main(): Promise<void> {
  console.log(`Measuring the etcd at ${host}`);
  const client = new Client(host);
  try {
    const traces = await markTraces(client);
    for (const name of ["SIGINT", "SIGTERM"]) process.on(name, interrupt);
    console.log(`Its keys begin with ${traces.prefix}, and its leases have a TTL of ${traces.ttl} s`);
    await measureAll(client, traces).catch((error: unknown) => fail(signal.reason ?? error));
    console.log("Removing the keys and leases, which can take minutes");
    await traces.remove();
  } finally {
    client.close();
  }
}

/** A terminal and tsx may each deliver the same Ctrl-C, so only one that comes a second later ends the removal. */
function interrupt(name: string): void {
  interruption.abort(new Error(`ended by ${name}`));
  setTimeout(() => process.off(name, interrupt), 1_000).unref();
}

function fail(error: unknown): void {
  console.error(`${host}: ${messageOf(error)}`);
  process.exitCode = signal.aborted ? 130 : 1;
}

await main().catch(fail);
