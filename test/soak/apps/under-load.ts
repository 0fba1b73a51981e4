import { writeSync } from "node:fs";
import { Load, sleep } from "../load.ts";
import { loadFlotilla, loadMap } from "../script.ts";

// An app that puts load on a cluster until it is killed, or until it exits by itself with code 7. It prints a line as
// soon as something happens: "a <key> <number>" for an acknowledged command, "u <key> <number>" for one of unknown
// outcome, "c <configuration as JSON>" after a change of the members, and "exiting".

/** The first argument, as JSON. */
export interface AppOptions {
  readonly directory: string;
  /** Replaces `directory`. */
  readonly directories?: readonly string[] | undefined;
  readonly name: string;
  readonly clients: number;
  readonly dist: boolean;
  /** See `LoadOptions`. Default 0. */
  readonly ballastBytes?: number;
  /** See `LoadOptions`. Default 0. */
  readonly pauseMs?: number;
  /** Whether the map is durable. Default false. */
  readonly durable?: boolean;
  /** See `SupervisorOptions`. */
  readonly snapshotEvery?: number;
  /** How often one of its peers is killed, the leader every other time, in ms. Default: never. */
  readonly crashEveryMs?: number;
  /** How many voters it replaces, step by step, before it exits. Default: no change of the members. */
  readonly replacements?: number;
  /** When it calls `process.exit(7)`, in ms from the start of the cluster or from the first acknowledgement; default: never. */
  readonly exit?: { readonly from: "start" | "load"; readonly afterMs: number };
}

/** Prints a line synchronously. If the pipe is full, since the parent is busy, it tries again. */
function say(line: string): void {
  const bytes = Buffer.from(`${line}\n`);
  for (let written = 0; written < bytes.length;) {
    try {
      written += writeSync(1, bytes, written);
    } catch (error) {
      if (!(error instanceof Error && "code" in error && error.code === "EAGAIN")) throw error;
      Atomics.wait(PAUSE, 0, 0, 1);
    }
  }
}
const PAUSE = new Int32Array(new SharedArrayBuffer(4));

const options: AppOptions = JSON.parse(process.argv[2] ?? "{}");
const { Supervisor } = await loadFlotilla(options.dist);

async function exitAfter(ms: number): Promise<never> {
  await sleep(ms);
  say("exiting");
  process.exit(7);
}

/** Kills peers again and again. They always restart. */
async function crashPeers(everyMs: number): Promise<never> {
  for (let crashes = 0; ; crashes++) {
    await sleep(everyMs);
    const victim = crashes % 2 === 0 ? await supervisor.leader() : supervisor.peers[crashes % supervisor.peers.length];
    // The peer may be down already.
    await victim?.crash().catch(() => {});
  }
}

/** Replaces the leader and the oldest voter alternately, by single changes, and exits. */
async function replaceVoters(count: number): Promise<never> {
  const tell = () => say(`c ${JSON.stringify(supervisor.configuration)}`);
  for (let done = 0; done < count; done++) {
    const { id } = await supervisor.addPeer({ learner: true });
    tell();
    await supervisor.promotePeer(id);
    tell();
    const [oldest = id] = supervisor.configuration.voters;
    await supervisor.removePeer(done % 2 === 0 ? (await supervisor.leader()).id : oldest);
    tell();
  }
  return exitAfter(0);
}

if (options.exit?.from === "start") void exitAfter(options.exit.afterMs);
const supervisor = await Supervisor.start({
  ...(options.directories === undefined ? { directory: options.directory } : { directories: options.directories }),
  machine: await loadMap(options.dist, options.durable),
  snapshotEvery: options.snapshotEvery,
  restart: { intensity: Number.POSITIVE_INFINITY },
});
let isExiting = false;
const load = new Load(supervisor, {
  name: options.name,
  clients: options.clients,
  ballastBytes: options.ballastBytes ?? 0,
  pauseMs: options.pauseMs ?? 0,
  onAcknowledged: (key, number) => {
    say(`a ${key} ${number}`);
    if (options.exit?.from !== "load" || isExiting) return;
    isExiting = true;
    void exitAfter(options.exit.afterMs);
  },
  onUnknown: (key, number) => say(`u ${key} ${number}`),
});
if (options.crashEveryMs !== undefined) void crashPeers(options.crashEveryMs);
if (options.replacements !== undefined) await replaceVoters(options.replacements);
await load.stopped;
