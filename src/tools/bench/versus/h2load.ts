import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { delay, wallNow } from "../../../timers.ts";
import { CannotRun, type RunContext } from "../harness/bench.ts";
import { subfolder } from "../harness/folder.ts";
import { Latencies } from "../harness/latencies.ts";
import type { ClosedLoop } from "../harness/loops.ts";
import { cpuSecondsOf } from "../harness/meter.ts";
import { findProgram, startProcess } from "../harness/process.ts";
import type { ContestRun } from "./rival.ts";

// The load generator for gRPC servers. h2load is written in C++ and leaves nearly all of the CPU to the server, while
// a gRPC client in Node.js spends more time on a call than etcd does.

export const MAX_CONNECTIONS = 4;
/** h2load runs this much longer than the measurement, so that its CPU time can still be read at the end. */
const TAIL_MS = 300;

/** A unary gRPC call to repeat. */
export interface GrpcCall {
  readonly url: string;
  readonly message: Uint8Array;
  /** The server's processes, whose CPU time is measured. */
  readonly pids: readonly number[];
}

/**
 * A run, with its totals from start to finish. The caller checks the totals for failed calls: h2load only sees the
 * HTTP status, which is 200 for gRPC errors too.
 */
export interface GrpcRun extends ContestRun {
  readonly responses: number;
  readonly responseBytes: number;
}

/** @returns the path of h2load. @throws CannotRun */
export function findH2load(): string {
  const program = findProgram("h2load");
  if (program === undefined) throw new CannotRun("h2load is not installed (Debian: apt-get install nghttp2-client)");
  return program;
}

/** Repeats a call in a closed loop. */
export async function runH2load(context: RunContext, loop: ClosedLoop, call: GrpcCall): Promise<GrpcRun> {
  const { warmUp, seconds, outstanding } = loop;
  await using folder = await subfolder(context);
  const [body, log] = [join(folder.path, "body"), join(folder.path, "log")];
  await writeFile(body, grpcFrame(call.message));
  const connections = connectionsFor(outstanding);
  const durationMs = Math.round((warmUp + seconds) * 1_000) + TAIL_MS;
  await using client = startProcess(findH2load(), [
    ...[`-c${connections}`, `-m${outstanding / connections}`, `-D${durationMs}ms`, `--log-file=${log}`],
    ...["-H", "content-type: application/grpc", "-H", "te: trailers", "-d", body, call.url],
  ]);
  const begin = await sampleAfter(warmUp, context.signal, client.pid, call.pids);
  const end = await sampleAfter(seconds, context.signal, client.pid, call.pids);
  const output = await client.finish(context.signal);
  const [, responseBytes] = /\((\d+)\) data/.exec(output) ?? [];
  if (responseBytes === undefined || !output.includes(" 0 failed")) throw new Error(`h2load failed: ${output}`);
  const { responses, latencies } = parseLog(await readFile(log, "utf8"), begin.micros, end.micros);
  return {
    done: latencies.count,
    seconds: (end.micros - begin.micros) / 1e6,
    latencies,
    cpuSeconds: end.cpuSeconds - begin.cpuSeconds,
    clientCpuSeconds: end.clientCpuSeconds - begin.clientCpuSeconds,
    responses,
    responseBytes: Number(responseBytes),
  };
}

/** h2load opens the same number of streams on every connection, so the connections must divide `outstanding`. */
function connectionsFor(outstanding: number): number {
  let connections = MAX_CONNECTIONS;
  while (outstanding % connections !== 0) connections--;
  return connections;
}

/** Prefixes a message with gRPC's compression flag and length. */
function grpcFrame(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** Sleeps, then samples the CPU times and the wall clock, which h2load's log uses. */
async function sampleAfter(seconds: number, signal: AbortSignal, client: number, servers: readonly number[]) {
  await delay(seconds * 1_000, undefined, { signal });
  return {
    micros: wallNow() * 1_000,
    cpuSeconds: cpuSecondsOf([client, ...servers]),
    clientCpuSeconds: cpuSecondsOf([client]),
  };
}

/**
 * Counts the responses in the log, and collects the latencies of those that arrived in [from, until). Each line has a
 * request's start time, HTTP status and duration. All times are in microseconds.
 */
function parseLog(log: string, from: number, until: number): Pick<GrpcRun, "responses" | "latencies"> {
  const latencies = new Latencies();
  let responses = 0;
  for (const [, start, duration] of log.matchAll(/^(\d+)\t200\t(\d+)$/gm)) {
    responses++;
    const arrival = Number(start) + Number(duration);
    if (arrival >= from && arrival < until) latencies.record(Number(duration) / 1_000);
  }
  return { responses, latencies };
}
