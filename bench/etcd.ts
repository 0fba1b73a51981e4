import { messageOf } from "../src/base/errors/thrown.ts";
import { decode, encode } from "../src/services/etcd/proto/protobuf.ts";
import type { BenchContext } from "../src/tools/bench/harness/bench.ts";
import type { Sample } from "../src/tools/bench/harness/figures.ts";
import { CLIENT_COUNT, listOf, option, TIMES, type Values } from "../src/tools/bench/harness/options.ts";
import { measure } from "../src/tools/bench/harness/rounds.ts";
import { runH2load } from "../src/tools/bench/versus/h2load.ts";
import { UsageError } from "../src/tools/text/usage-error.ts";
import { EtcdClient, type Reply } from "../test/services/etcd/client.ts";
import { markTraces, type Traces } from "./etcd/traces.ts";
import { Client } from "./etcd-large/client.ts";
import { runScript } from "./helpers/script.ts";
import { strictLoop } from "./helpers/strict-loop.ts";

// It writes two keys and grants many leases, and removes them at the end, also after Ctrl-C or an error. The load comes
// from h2load, since a client in Node.js takes longer for a call than the server.

const DEFAULT_URL = "http://127.0.0.1:2379";
const WATCHERS = 1_000;
const WATCH_STREAMS = 10;

const OPTIONS = {
  outstanding: option(listOf(CLIENT_COUNT), "numbers of calls in flight", "1,64,1000", "1"),
  seconds: { ...TIMES.seconds, quick: "0.1" },
  warmUp: { ...TIMES.warmUp, quick: "0" },
  runs: { ...TIMES.runs, default: "1" },
};

type Setting = Values<typeof OPTIONS> & { readonly url: string };

await runScript({
  name: "etcd",
  summary: "a running etcd, flotilla's or etcd itself; it removes the keys and leases that it writes, and needs h2load",
  positionals: `[URL, by default ${DEFAULT_URL}]`,
  options: OPTIONS,
  async run(context, values) {
    const [url = DEFAULT_URL, ...others] = context.positionals;
    if (others.length > 0) throw new UsageError(`expected one URL, got "${context.positionals.join(" ")}"`);
    context.progress(`measuring ${url}`);
    const client = new Client(url);
    const fail = (error: unknown) => context.fail(`${url}: ${messageOf(error)}`);
    try {
      const traces = await markTraces(client);
      for (const name of ["SIGINT", "SIGTERM"]) process.on(name, ignoreRepetition);
      context.progress(`its keys begin with ${traces.prefix}, and its leases have a TTL of ${traces.ttl} s`);
      await measureAll(context, { ...values, url }, client, traces).catch((error: unknown) => {
        if (!context.signal.aborted) fail(error);
      });
      context.progress("removing the keys and leases, which can take minutes");
      await traces.remove();
    } catch (error) {
      fail(error);
    } finally {
      client.close();
    }
    context.signal.throwIfAborted();
  },
});

/** A terminal and npm may each deliver the same Ctrl-C, so only one that comes a second later ends the removal. */
function ignoreRepetition(name: string): void {
  setTimeout(() => process.off(name, ignoreRepetition), 1_000).unref();
}

async function measureAll(context: BenchContext, setting: Setting, client: Client, traces: Traces): Promise<void> {
  const { url, runs, seconds, warmUp } = setting;
  const key = `${traces.prefix}key`;
  const grant = encode("LeaseGrantRequest", { TTL: traces.ttl });
  const { ID } = decode("LeaseGrantResponse", Buffer.concat(await client.call("Lease/LeaseGrant", grant)));
  const calls = {
    put: ["KV/Put", encode("PutRequest", { key, value: Buffer.alloc(100, "x") })],
    range: ["KV/Range", encode("RangeRequest", { key })],
    "grant a lease": ["Lease/LeaseGrant", grant],
    "renew a lease": ["Lease/LeaseKeepAlive", encode("LeaseKeepAliveRequest", { ID })],
  } as const;
  for (const [call, [method, message]] of Object.entries(calls)) {
    for (const outstanding of setting.outstanding) {
      await measure(context, { series: url, parameters: { call, outstanding }, runs }, async () => {
        const grpc = { url: `${url}/etcdserverpb.${method}`, message, pids: [] };
        const { done, latencies, ...run } = await runH2load(context, { outstanding, seconds, warmUp }, grpc);
        return { figures: { "calls/s": done / run.seconds, ...latencies.percentiles(50, 99) }, latencies };
      });
    }
  }
  const parameters = { call: "put, until all watchers have it", watchers: WATCHERS };
  await measure(context, { series: url, parameters, runs }, () =>
    watchedPuts(setting, `${traces.prefix}watched`, context.signal),
  );
}

/** Measures the time until all watchers of a key have received a put. */
async function watchedPuts({ url, seconds, warmUp }: Setting, key: string, signal: AbortSignal): Promise<Sample> {
  const client = new EtcdClient(url);
  const streams = Array.from({ length: WATCH_STREAMS }, () => client.stream("Watch", "Watch"));
  try {
    for (const stream of streams) {
      for (let at = 0; at < WATCHERS / WATCH_STREAMS; at++) stream.send({ create_request: { key: Buffer.from(key) } });
      for (let at = 0; at < WATCHERS / WATCH_STREAMS; at++) await stream.next();
    }
    const receive = async (stream: (typeof streams)[number]) => {
      for (let events = 0; events < WATCHERS / WATCH_STREAMS;) events += ((await stream.next()) as Reply).events.length;
    };
    const put = (count: number) => Promise.all([client.put(key, String(count)), ...streams.map(receive)]);
    const { latencies } = await strictLoop(put, { outstanding: 1, seconds, warmUp, signal });
    return { figures: latencies.percentiles(50, 99), latencies };
  } finally {
    for (const stream of streams) stream.end();
    client.close();
  }
}
