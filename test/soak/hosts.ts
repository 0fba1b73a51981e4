import { hashSeed, type Random, seededRandom } from "../../src/base/random.ts";
import type * as flotilla from "../../src/index.ts";
import type * as testing from "../../src/tools/testing/index.ts";
import { EtcdServers } from "../services/hosts/etcd-servers.ts";
import { ChaosClients, type Perform } from "./chaos-clients.ts";
import { HostProcess, type HostProcessOptions } from "./host-process.ts";
import { sleep } from "./load.ts";
import { type Figures, runForMinutes, type TimedSoakOptions } from "./script.ts";

const HOSTS = 3;
const MEMBERS = 3;
const PREFIX = "soak/";
const PASSWORD = "secret";
const QUOTA_BYTES = 64 << 20;
const FLAGS = [
  "--bcrypt-cost=4",
  "--auth-token-ttl=5",
  "--auto-compaction-mode=periodic",
  "--auto-compaction-retention=5s",
  `--quota-backend-bytes=${QUOTA_BYTES}`,
];
/** How long load or idleness lasts, in milliseconds. A short run has shorter phases. */
const PHASE_MS = 60_000;
const CHECK_TIMEOUT_MS = 300_000;
/** The longest time between two faults, and the longest time for which a process stands still, in milliseconds. */
const MAX_CALM_MS = 4_000;
const MAX_PAUSE_MS = 15_000;
/** Commands that make a snapshot due after about 15 seconds of load. */
const BALLAST = { keys: 16, bytes: 128 << 10, everyMs: 200 };

/** What the phases of a run share. */
interface Run {
  readonly random: Random;
  readonly etcd: EtcdServers;
  readonly processes: readonly HostProcess[];
  /** The host that joins while the others are idle. */
  readonly guest: HostProcess;
  readonly counts: Map<string, number>;
  /** Why hosts have failed. The first failure ends the run. */
  readonly failures: Error[];
  isIdle: boolean;
}

/**
 * Runs hosts on a real etcd with auth, short tokens, auto-compaction and a small quota. Each round freezes each member, then has a minute of load
 * with deploys, kills and pauses, and every other round an idle minute after that. The history must be linearizable, and
 * no host may fail. With `--compact` the hosts are root and compact; otherwise they have only the permission for their prefix.
 */
export async function hosts(options: TimedSoakOptions): Promise<Figures> {
  const etcd = await EtcdServers.start(MEMBERS, FLAGS);
  try {
    await etcd.enableAuth(PREFIX, PASSWORD);
    const run = await prepare(etcd, options);
    try {
      return await playRounds(run, options);
    } catch (error) {
      // Calls fail too when a host has failed.
      throw run.failures[0] ?? error;
    } finally {
      await Promise.all([...run.processes, run.guest].map((process) => process.end("kill")));
    }
  } finally {
    await etcd.stop();
  }
}

async function prepare(etcd: EtcdServers, { seed, dist, compact = false }: TimedSoakOptions): Promise<Run> {
  const { RaftError } = (await import(dist ? "../../dist/index.js" : "../../src/index.ts")) as typeof flotilla;
  const auth = { username: compact ? "root" : "app", password: PASSWORD };
  const options: HostProcessOptions = {
    dist,
    etcd: { hosts: etcd.hosts, prefix: PREFIX, auth, compact, quotaBytes: QUOTA_BYTES },
    RaftError,
    onFailed: (error) => run.failures.push(error),
    onNews(name, { news, message }) {
      if (news === "written" || news === "loaded") count(run, `states ${news}, as each host saw them`);
      else if (news === "crash" && !run.isIdle) count(run, `reload: ${message.replace(/\d+/g, "N")}`);
      else run.failures.push(new Error(`${name}${run.isIdle ? ", idle" : ""}: ${news}: ${message}`));
    },
  };
  const run: Run = {
    random: seededRandom(hashSeed(seed, "hosts")),
    etcd,
    processes: Array.from({ length: HOSTS }, (_, at) => new HostProcess(`h${at + 1}`, options)),
    guest: new HostProcess("łódź-1", options),
    counts: new Map(),
    failures: [],
    isIdle: false,
  };
  return run;
}

async function playRounds(run: Run, { minutes, seed, dist }: TimedSoakOptions): Promise<Figures> {
  const { checkLinearizable, explain, History, keyValueModel } = (await import(
    dist ? "../../dist/tools/testing/index.js" : "../../src/tools/testing/index.ts"
  )) as typeof testing;
  const clients = new ChaosClients(run.random, (client, isPlain): Perform => {
    const process = pick(run, run.processes);
    return (input, timeoutMs) => process.call({ client, isPlain, input, timeoutMs });
  });
  const phaseMs = Math.min(PHASE_MS, (minutes * 60_000) / 3);
  for (const process of run.processes) process.start();
  await allUp(run);
  const until = performance.now() + minutes * 60_000;
  const left = () => until - performance.now();
  let rounds = 0;
  do {
    const prefix = `${++rounds}/`;
    const history = new History<testing.KeyValueInput, unknown>();
    const loads = [clients.run(history, prefix), addBallast(run)];
    try {
      await freezeEach(run);
      await disturb(run, Math.min(phaseMs, left()));
      await allUp(run);
    } finally {
      await Promise.all(loads.map((load) => load.stop()));
    }
    if (rounds % 2 === 1 && left() > phaseMs / 2) await idle(run, phaseMs);
    await clients.readAll(history, prefix);
    for (const { input, outcome } of history) count(run, `${input.op}, ${outcome}`);
    const result = await checkLinearizable(history.operations, keyValueModel, { timeoutMs: CHECK_TIMEOUT_MS });
    if (result.verdict !== "ok") {
      const why = result.verdict === "illegal" ? result.violations.map((one) => explain(one, keyValueModel)) : result;
      throw new Error(`seed ${seed}, round ${rounds}: ${result.verdict}\n${why}`);
    }
    console.error(`round ${rounds} is linearizable`);
  } while (left() > phaseMs / 4);
  await Promise.all(run.processes.map((process) => process.end("stop")));
  checkHosts(run);
  return { seed, rounds, ...Object.fromEntries([...run.counts, ...clients.errors].sort()) };
}

/** Deploys, kills and pauses for some time. At the end all processes run. */
async function disturb(run: Run, ms: number): Promise<void> {
  const { random, etcd, processes } = run;
  const restart = async (some: readonly HostProcess[], how: "kill" | "stop") => {
    await Promise.all(some.map((process) => process.end(how)));
    for (const process of some) process.start();
  };
  for (const until = performance.now() + ms; performance.now() < until; checkHosts(run)) {
    await sleep(random() * MAX_CALM_MS);
    const member = Math.floor(random() * MEMBERS);
    const host = pick(run, processes);
    const pauseMs = random() ** 3 * MAX_PAUSE_MS;
    const kinds: Readonly<Record<string, () => Promise<unknown>>> = {
      "host killed": () => restart([host], "kill"),
      "host stopped": () => restart([host], "stop"),
      "host paused": () => host.pause(pauseMs),
      "all hosts killed": () => restart(processes, "kill").then(() => allUp(run)),
      "all hosts stopped": () => restart(processes, "stop").then(() => allUp(run)),
      async "rolling restart"() {
        for (const process of processes) await restart([process], "stop").then(() => process.up);
      },
      "member killed": () => etcd.restart(member),
      async "member paused"() {
        await etcd.pause(member);
        await sleep(pauseMs);
        etcd.resume(member);
      },
      "etcd killed": () => Promise.all(etcd.hosts.map((_, at) => etcd.restart(at))),
    };
    const [name, act] = pick(run, Object.entries(kinds));
    count(run, name);
    await act();
  }
}

/** Stops each member with SIGSTOP. Meanwhile every host must write and read through the other two. */
async function freezeEach(run: Run): Promise<void> {
  await allUp(run);
  for (let member = 0; member < MEMBERS; member++) {
    await run.etcd.pause(member);
    try {
      await checkFresh(run, run.processes);
    } finally {
      run.etcd.resume(member);
    }
  }
}

/** Makes no call for some time, in which a member is restarted and a host joins. No replica may crash or become stale. */
async function idle(run: Run, ms: number): Promise<void> {
  const { random, etcd, processes, guest } = run;
  // A crash that the faults have caused is over when each host has answered.
  await checkFresh(run, processes);
  count(run, "idle phases");
  run.isIdle = true;
  await sleep(ms / 3);
  await etcd.restart(Math.floor(random() * MEMBERS));
  await sleep(ms / 3);
  guest.start();
  await Promise.all([sleep(ms / 3), guest.up]);
  checkHosts(run);
  await checkFresh(run, [...processes, guest]);
  await guest.end("stop");
  run.isIdle = false;
  checkHosts(run);
}

/** Writes a value through one of the hosts, and reads it through each. */
async function checkFresh(run: Run, processes: readonly HostProcess[]): Promise<void> {
  const call = { client: "fresh", isPlain: false, timeoutMs: 60_000 };
  const value = String(run.random());
  await pick(run, processes).call({ ...call, input: { op: "put", key: "fresh", value } });
  for (const process of processes) {
    const found = await process.call({ ...call, input: { op: "get", key: "fresh" } });
    if (found !== value) throw new Error(`a host has read ${found} after ${value} was written`);
  }
}

function addBallast(run: Run): { stop(): Promise<void> } {
  const value = "x".repeat(BALLAST.bytes);
  let isStopping = false;
  const done = (async () => {
    for (let number = 0; !isStopping; number++) {
      const input = { op: "put", key: `ballast/${number % BALLAST.keys}`, value } as const;
      await pick(run, run.processes)
        .call({ client: "ballast", isPlain: true, input, timeoutMs: 1_000 })
        .catch((error: flotilla.RaftError) => count(run, `ballast, ${error.code}`));
      await sleep(BALLAST.everyMs);
    }
  })();
  return {
    stop() {
      isStopping = true;
      return done;
    },
  };
}

async function allUp(run: Run): Promise<void> {
  await Promise.all(run.processes.map(({ up }) => up));
  checkHosts(run);
}

function checkHosts({ failures: [first] }: Run): void {
  if (first !== undefined) throw first;
}

function pick<Item>({ random }: Run, items: readonly Item[]): Item {
  return items[Math.floor(random() * items.length)] as Item;
}

function count({ counts }: Run, name: string): void {
  counts.set(name, (counts.get(name) ?? 0) + 1);
}

await runForMinutes(import.meta, 20, hosts);
