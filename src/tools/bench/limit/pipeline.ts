import { once } from "node:events";
import { join } from "node:path";
import { wake } from "../../../actors/transport/wakeup.ts";
import { type Port, runTask } from "../../../cluster/threads/task.ts";
import { encode } from "../../../machine/codec/codec.ts";
import { EntryKind, packEntries } from "../../../raft/entry.ts";
import { delay, performance } from "../../../timers.ts";
import type { RunContext } from "../harness/bench.ts";
import type { Sample } from "../harness/figures.ts";
import { subfolder } from "../harness/folder.ts";
import { KEYS, keyOf } from "../harness/key-value.ts";
import { Latencies } from "../harness/latencies.ts";
import { sampleOf } from "../harness/load.ts";
import type { LoopTimes } from "../harness/loops.ts";
import { startSpan } from "../harness/meter.ts";
import type { PutLoad } from "../throughput/put-load.ts";
import type { PipelineReply, PipelineRequest, PipelineTask, PipelineWrites } from "./pipeline-protocol.ts";

const TASK = "tools/bench/limit/pipeline-task";
/** The maximum total size of the pre-encoded commands. */
const MAX_PREPARED_BYTES = 1 << 20;

/** Runs a load through the bare pipeline, which has the threads, ports and writes of a cluster, but no Raft. */
export async function runPipeline(context: RunContext, load: PutLoad, times: LoopTimes, writes: PipelineWrites) {
  await using folder = await subfolder(context);
  const threads = startThreads(folder.path, load, writes);
  const client = new Client(load, threads.client, () => wake(threads.wakeups, 0));
  try {
    const early = threads.ended.then(() => Promise.reject(new Error("the pipeline ended early")));
    return await Promise.race([client.run(context.signal, times), early]);
  } finally {
    client.stop();
    Atomics.store(threads.wakeups, load.peers, 1);
    for (let peer = 0; peer < load.peers; peer++) wake(threads.wakeups, peer);
    await threads.settled;
  }
}

function startThreads(folder: string, { peers, durability }: PutLoad, writes: PipelineWrites) {
  const wakeups = new SharedArrayBuffer((peers + 1) * Int32Array.BYTES_PER_ELEMENT);
  const client = new MessageChannel();
  const links = Array.from({ length: peers }, () => new MessageChannel());
  const tasks = links.map(({ port2: router }, position) => {
    const role = position === 0 ? ("leader" as const) : ("follower" as const);
    const port = position === 0 ? client.port2 : undefined;
    const path = join(folder, `p${position + 1}`);
    const task: PipelineTask = { role, position, peers, path, durability, writes, router, client: port, wakeups };
    return runTask<void>(TASK, task, port === undefined ? [router] : [router, port]);
  });
  const ports = links.map(({ port1 }) => port1);
  tasks.push(runTask<void>(TASK, { role: "router", ports, wakeups } satisfies PipelineTask, ports));
  const ended = Promise.all(tasks);
  ended.catch(() => {});
  return { wakeups: new Int32Array(wakeups), client: client.port1 as Port, ended, settled: Promise.allSettled(tasks) };
}

/**
 * Keeps `outstanding` commands in flight. It creates no promise per command, since that would slow the pipeline down.
 */
class Client {
  readonly #port: Port;
  readonly #wake: () => void;
  readonly #outstanding: number;
  readonly #commands: readonly Uint8Array[];
  /** The groups of commands in flight, with their send times. They complete in this order. */
  readonly #sent: { count: number; readonly at: number }[] = [];
  #next = 0;
  #latencies = new Latencies();
  readonly #stopping = new AbortController();

  constructor({ bytes, outstanding }: PutLoad, port: Port, wakeLeader: () => void) {
    this.#port = port;
    this.#wake = wakeLeader;
    this.#outstanding = outstanding;
    const value = "x".repeat(bytes);
    this.#commands = Array.from({ length: Math.min(KEYS, Math.ceil(MAX_PREPARED_BYTES / bytes)) }, (_, at) =>
      encode({ op: "put", key: keyOf(at), value }, "command", Number.MAX_SAFE_INTEGER),
    );
  }

  async run(interrupt: AbortSignal, { warmUp, seconds }: LoopTimes): Promise<Sample> {
    const signal = AbortSignal.any([interrupt, this.#stopping.signal]);
    this.#port.on("message", (reply: PipelineReply) => {
      if (reply === "ready") this.#send(this.#outstanding);
      else this.#onCommitted(reply);
    });
    await delay(warmUp * 1_000, undefined, { signal });
    // As in the closed loop, the measurement begins and ends with a burst of results.
    do await once(this.#port, "message", { signal });
    while (this.#latencies.count === 0);
    this.#latencies = new Latencies();
    const stop = startSpan();
    await delay(seconds * 1_000, undefined, { signal });
    await once(this.#port, "message", { signal });
    const [span, latencies, done] = [stop(), this.#latencies, this.#latencies.count];
    return sampleOf({ span, latencies, applied: done, failures: 0 });
  }

  stop(): void {
    this.#stopping.abort();
    this.#port.close();
  }

  #onCommitted(count: number): void {
    const now = performance.now();
    for (let left = count; left > 0;) {
      const [first] = this.#sent;
      if (first === undefined) break;
      const answered = Math.min(left, first.count);
      for (let at = 0; at < answered; at++) this.#latencies.record(now - first.at);
      left -= answered;
      first.count -= answered;
      if (first.count === 0) this.#sent.shift();
    }
    if (!this.#stopping.signal.aborted) this.#send(count);
  }

  #send(count: number): void {
    const data = Array.from({ length: count }, () => {
      this.#next = (this.#next + 1) % this.#commands.length;
      return this.#commands[this.#next] ?? new Uint8Array();
    });
    this.#sent.push({ count, at: performance.now() });
    const request: PipelineRequest = { packed: packEntries(EntryKind.command, data) };
    this.#port.postMessage(request, [request.packed.buffer as ArrayBuffer]);
    this.#wake();
  }
}
