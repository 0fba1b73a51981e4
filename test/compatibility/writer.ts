import { writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type * as flotilla from "../../src/index.ts";
import type { KeyValueEntry } from "../../src/index.ts";
import { COUNTED, type Stored, write } from "./content.ts";

// An app that fills the directory of a cluster for `make.ts`, with a built flotilla. It prints a line before it
// proposes a write, and when the write is acknowledged: "proposed <key> <version>", "acknowledged <key> <version>",
// "deleted <key>".

/** The first argument, as JSON. */
export interface WriterOptions extends Pick<Stored, "machine" | "durability" | "isKilled"> {
  /** The URL of the built package's main module. */
  readonly flotilla: string;
  readonly directory: string;
  /** How long it writes while snapshots are taken, before it kills itself. */
  readonly killAfterMs: number;
}

const ELECTION_MS = [300, 600] as const;
/** Long enough to change the faults while a request is under way. */
const DELAY_MS = 1_000;
const PATIENT = { timeoutMs: 60_000 };

const options: WriterOptions = JSON.parse(process.argv[2] ?? "{}");
const { Supervisor, durableKeyValueMap } = (await import(options.flotilla)) as typeof flotilla;
const own = { module: new URL("notes-machine.js", import.meta.url), options: { most: 1_000 } };
const supervisor = await Supervisor.start({
  directory: options.directory,
  machine: { memory: undefined, durable: durableKeyValueMap, own }[options.machine],
  durability: options.durability,
  electionMs: ELECTION_MS,
  snapshotEvery: 0,
});
const session = supervisor.session({ client: "writer" });
const versions = new Map<string, number>();

async function writeNext(key: string): Promise<void> {
  const version = (versions.get(key) ?? 0) + 1;
  versions.set(key, version);
  say(`proposed ${key} ${version}`);
  await session.propose(write(key, version), PATIENT);
  say(`acknowledged ${key} ${version}`);
}

async function writeAll(keys: readonly string[]): Promise<void> {
  await Promise.all(keys.map(writeNext));
}

async function until(isSo: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + PATIENT.timeoutMs;
  while (!(await isSo())) {
    if (performance.now() > deadline) throw new Error(`timed out waiting for ${isSo}`);
    await sleep(1);
  }
}

function say(line: string): void {
  writeSync(1, `${line}\n`);
}

// The state machine "own" accepts only texts.
const kinds = options.machine === "own" ? [] : ["bytes/1", "bigint/1", "date/1", "object/1"];
const short = [...kinds, "text/1", "text/2", COUNTED];
const long = Array.from({ length: 60 }, (_, at) => `long/${at}`);

await writeAll([...short, "text/deleted"]);
const leader = await supervisor.leader();
const left = supervisor.peers.find(({ id }) => id !== leader.id);
const running = supervisor.peers.filter((peer) => peer !== left);
// This peer lacks all further writes, and will need a snapshot of another when the directory is opened again.
await left?.stop();
await writeAll([...short, ...long]);
await session.propose({ op: "delete", key: "text/deleted" }, PATIENT);
say("deleted text/deleted");

// The answer to this command is lost, so the session sends it again. Snapshots are taken in between. They must contain
// the session, so that the repeated command is recognized.
await supervisor.faults.client("writer", { delayMs: [DELAY_MS, DELAY_MS] });
const counted = writeNext(COUNTED);
await sleep(1);
await supervisor.faults.client("writer", { drop: 1 });
await until(async () => {
  const entry = await supervisor.query<KeyValueEntry>({ op: "entry", key: COUNTED }, PATIENT);
  return entry.version === versions.get(COUNTED);
});
const { lastApplied } = await leader.status();
for (const peer of running) await until(async () => (await peer.status()).lastApplied >= lastApplied);
await takeSnapshots();
await supervisor.faults.heal();
await counted;
for (const peer of running) await until(async () => (await peer.status()).lastApplied > lastApplied);
await writeAll(short);

if (options.isKilled) {
  for (const key of [...short, ...long.slice(0, 30)]) void writeForEver(key);
  await sleep(50);
  void takeSnapshots();
  await sleep(options.killAfterMs);
  process.kill(process.pid, "SIGKILL");
}
await supervisor.stop();

async function writeForEver(key: string): Promise<never> {
  for (;;) await writeNext(key);
}

async function takeSnapshots(): Promise<void> {
  await Promise.all(running.map((peer) => peer.snapshot()));
}
