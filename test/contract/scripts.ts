import { isDeepStrictEqual } from "node:util";
import { vi } from "vitest";
import type { ClusterEvent, RaftError } from "../../src/index.ts";
import { PATIENT, raftError } from "../actors/fixtures/cluster.ts";
import type { App } from "./engines.ts";
import type { CommandReading, Reading, Variant } from "./fixtures/machines.ts";

// What an app does in a case. A script does not know its engine, and returns what it has observed.

export type Script = (app: App, machine: Variant) => Promise<unknown>;

const YEAR_2000 = Date.UTC(2000, 0);
/** How far the log's clock may be from the system clock, in milliseconds. */
const CLOCK_TOLERANCE_MS = 1_000;

/** Counts to two. */
export async function count(app: App, machine: Variant) {
  await app.deploy(machine);
  await app.propose("a");
  await app.propose("a");
  const count = await app.query("a");
  return { count, warnings: app.warnings, failures: failuresOf(app) };
}

/** Makes three commands without waiting in between. @returns their results. */
export async function countAtOnce(app: App, machine: Variant) {
  await app.deploy(machine);
  return Promise.all([..."aaa"].map((name) => app.propose(name)));
}

/** Counts, and waits for a warning, which an answer may overtake. */
export async function countUntilWarned(app: App, machine: Variant) {
  const counted = await count(app, machine);
  await vi.waitUntil(() => app.warnings.length > 0, { timeout: PATIENT.timeoutMs });
  return counted;
}

/** Counts, and then replays the log in a new start. */
export async function replay(app: App, machine: Variant) {
  await count(app, machine);
  await app.deploy(machine);
  return { count: await app.query("a"), warnings: app.warnings, failures: failuresOf(app) };
}

/** Counts, takes a snapshot, and starts again. */
export async function snapshotAndRestart(app: App, machine: Variant) {
  await count(app, machine);
  const snapshot = describeEvent(await app.snapshot());
  await app.deploy(machine);
  return { snapshot, count: await app.query("a"), warnings: app.warnings, failures: failuresOf(app) };
}

export async function snapshotTwice(app: App, machine: Variant) {
  await count(app, machine);
  const attempts = [await app.snapshot(), await app.snapshot()];
  return { attempts: attempts.map(({ type }) => type), failures: failuresOf(app) };
}

/** Counts, takes a snapshot, and adds a replica that receives it. */
export async function sendSnapshot(app: App, machine: Variant) {
  await count(app, machine);
  await app.snapshot();
  const ask = await app.addReplica(machine);
  return { count: await ask("a"), fallback: await ask("fallback"), failures: failuresOf(app) };
}

/** Like {@link sendSnapshot}, for a replica that fails. A peer then crashes, and a host's start rejects. */
export async function failToReceive(app: App, machine: Variant) {
  await count(app, machine);
  await app.snapshot();
  const crash = () => app.eventOf(["crash"]).then(describeEvent);
  const failed = await app.addReplica(machine).then(crash, describeError);
  return { failed, count: await app.query("a") };
}

/** Lets two replicas apply the same commands. */
export async function compareReplicas(app: App, machine: Variant) {
  await app.deploy(machine);
  const ask = await app.addReplica(machine);
  await app.propose("a");
  // On hosts, a snapshot waits until the results have been compared.
  await app.snapshot();
  return { second: await ask("a").then(() => "serves", describeError) };
}

/** Makes a command and a query, either of which may fail. */
export async function call(app: App, machine: Variant) {
  await app.deploy(machine);
  const command = await app.propose("a").catch(describeError);
  const query = await app.query("a").catch(describeError);
  return { command, query, failures: failuresOf(app) };
}

/** Like {@link call}, and waits for a warning. */
export async function callUntilWarned(app: App, machine: Variant) {
  const called = await call(app, machine);
  await vi.waitUntil(() => app.warnings.length > 0, { timeout: PATIENT.timeoutMs });
  return { ...called, warnings: app.warnings };
}

/** Makes a command that never returns. */
export async function hang(app: App, machine: Variant) {
  app.stuckMs = 500;
  await app.deploy(machine);
  const { outcome } = await raftError(app.propose("a"));
  const crash = describeEvent(await app.eventOf(["crash"]));
  await app.eventOf(["given-up"]);
  return { outcome, crash, crashes: app.events.filter(({ type }) => type === "crash").length };
}

/** Counts with an earlier release, and deploys the machine. If that fails, it returns to the earlier release. */
export function deployOver(earlier: Variant, stored: "log" | "snapshot"): Script {
  return async (app, machine) => {
    await count(app, earlier);
    if (stored === "snapshot") await app.snapshot();
    const failed = await app.deploy(machine).catch(describeError);
    if (failed !== undefined) await app.deploy(earlier);
    return { failed, count: await app.query("a") };
  };
}

/** Reads the clocks and draws random numbers in three commands, and replays them in a new start. */
export async function readInApply(app: App, machine: Variant) {
  await app.deploy(machine);
  const began = Date.now();
  for (const name of "abc") await app.propose(name);
  const readings = await app.query<CommandReading[]>("");
  await app.deploy(machine);
  const replayed = (await app.query<CommandReading[]>("")).slice(0, readings.length);
  const times = readings.map(({ time }) => time);
  return {
    clocks: readings.map(({ clocks, time }) => (clocks.every((clock) => clock === time) ? "context.time" : clocks)),
    times: times.map((time) => describeTime(time, began)),
    neverDecreases: times.every((time, at) => time >= (times[at - 1] ?? 0)),
    distinctNumbers: new Set(readings.flatMap(({ random }) => random)).size,
    isRepeated: isDeepStrictEqual(replayed, readings),
  };
}

/** Returns the times that the machine has read around a snapshot and a new start. */
export async function readBetweenCommands(app: App, machine: Variant) {
  const began = Date.now();
  await snapshotAndRestart(app, machine);
  return { times: (await app.query<number[]>("")).map((time) => describeTime(time, began)) };
}

/** Compares what the constructor sees in two replicas, and in a new start. */
export async function readInConstructor(app: App, machine: Variant) {
  await app.deploy(machine);
  const reading = await app.query<Reading>("");
  await app.deploy(machine);
  const ask = await app.addReplica(machine);
  return describeReadings(reading, [await app.query(""), await ask("")], Date.now());
}

/** Compares what `migrate` sees in two replicas. */
export async function readInMigrate(app: App, machine: Variant) {
  await count(app, "a durable counter");
  await app.snapshot();
  const began = Date.now();
  await app.deploy(machine);
  const ask = await app.addReplica(machine);
  return describeReadings(await app.query<Reading>("migrate"), [await ask("migrate")], began);
}

function describeReadings(reading: Reading, others: readonly unknown[], began: number) {
  const clocks = [...new Set(reading.clocks)].map((time) => describeTime(time, began));
  return { clocks, isRepeated: others.every((other) => isDeepStrictEqual(other, reading)) };
}

function describeTime(time: number, began: number): string | number {
  if (time === YEAR_2000) return "the year 2000";
  return time >= began - CLOCK_TOLERANCE_MS && time <= Date.now() + CLOCK_TOLERANCE_MS ? "the present" : time;
}

/** The replicas' crashes so far. */
function failuresOf(app: App) {
  return app.events.filter(({ type }) => type === "crash" || type === "given-up").map(describeEvent);
}

function describeEvent(event: ClusterEvent) {
  return "error" in event && event.error ? { type: event.type, ...describeError(event.error) } : { type: event.type };
}

/** An error as plain data, which a failed comparison prints in full. */
function describeError({ code, message, outcome, cause }: RaftError): object {
  return { code, message, outcome, cause: cause && describeError(cause as RaftError) };
}
