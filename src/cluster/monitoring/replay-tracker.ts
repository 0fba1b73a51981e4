import { RaftError } from "../../base/errors/errors.ts";
import { withoutStack } from "../../base/errors/without-stack.ts";
import type { PeerId } from "../../raft/message.ts";

/** A replay is long once this many consecutive samples have found it in progress. */
const LONG_SAMPLES = 3;
/** Its progress is logged with every such number of samples. */
const LOG_EVERY_SAMPLES = 5;

export const REPLAY_ADVICE =
  "Calls may time out until that is done. To shorten replays, lower snapshotEvery, or call snapshot() before stop().";

/** How far a peer has replayed its log. `end` is the last entry that the log had when the peer started. */
export interface ReplayProgress {
  readonly id: PeerId;
  readonly lastApplied: number;
  readonly end: number;
}

/** The long replays. It is sent with each sample while there are any, and once more after the last. */
export interface ReplayNotice {
  readonly kind: "replays";
  readonly replays: readonly ReplayProgress[];
}

export interface ReplayTrackerOptions {
  /**
   * The last entry that a peer has applied. Undefined unless the peer is applying committed entries.
   * @param start the last entry that its state reflected when its thread started.
   */
  readonly applying: (id: PeerId, start: number) => number | undefined;
  readonly log: (level: "info" | "warn", line: RaftError) => void;
  readonly notify: (notice: ReplayNotice) => void;
}

/** A thread replays the entries after `start`, up to `end`. */
interface Replay {
  readonly start: number;
  readonly end: number;
}

/** Reports the peers that take long to apply the log with which they started. Later entries are lag, not replay. */
export class ReplayTracker {
  readonly #options: ReplayTrackerOptions;
  /** For each peer with a thread. `samples` counts the consecutive ones that have found it replaying. */
  readonly #peers = new Map<PeerId, Replay & { samples: number }>();
  /** How many consecutive samples have found a long replay. */
  #longSamples = 0;
  #hasWarned = false;
  /** The errors of the peers whose last thread was stuck in the state machine. */
  readonly #stuck = new Map<PeerId, string>();

  constructor(options: ReplayTrackerOptions) {
    this.#options = options;
  }

  /** Notes which entries a peer has to replay. Only the first report of each thread counts. */
  onReport(id: PeerId, { lastApplied, lastIndex }: { readonly lastApplied: number; readonly lastIndex: number }): void {
    if (!this.#peers.has(id)) this.#peers.set(id, { start: lastApplied, end: lastIndex, samples: 0 });
  }

  /** @param error why the thread has ended, if it has crashed. */
  onExit(id: PeerId, error?: Pick<RaftError, "code" | "message">): void {
    this.#peers.delete(id);
    if (error?.code === "ERR_MACHINE_STUCK") this.#stuck.set(id, error.message);
    else this.#stuck.delete(id);
  }

  /** Call once a second. */
  sample(): void {
    const { log, notify } = this.#options;
    for (const [id, peer] of this.#peers) peer.samples = this.#progressOf(id, peer) ? peer.samples + 1 : 0;
    const replays = this.current();
    const cause = replayCause(replays);
    if (cause === undefined && this.#longSamples === 0) return;
    notify({ kind: "replays", replays });
    if (cause === undefined) log("info", new RaftError("ERR_TIMEOUT", "no peer is replaying the log any more"));
    else if (!this.#hasWarned) log("warn", new RaftError(cause.code, `${cause.message}. ${this.#adviceFor(replays)}`));
    else if (this.#longSamples % LOG_EVERY_SAMPLES === 0) log("info", cause);
    this.#hasWarned = true;
    this.#longSamples = cause === undefined ? 0 : this.#longSamples + 1;
  }

  /** The long replays that are still in progress. */
  current(): ReplayProgress[] {
    const long = [...this.#peers].filter(([, { samples }]) => samples >= LONG_SAMPLES);
    return long.flatMap(([id, replay]) => this.#progressOf(id, replay) ?? []);
  }

  /** Snapshots do not shorten a replay that waits for one command. */
  #adviceFor(replays: readonly ReplayProgress[]): string {
    const [stuck] = replays.flatMap(({ id }) => this.#stuck.get(id) ?? []);
    return stuck === undefined ? REPLAY_ADVICE : `It was restarted after this error: ${stuck}`;
  }

  #progressOf(id: PeerId, { start, end }: Replay): ReplayProgress | undefined {
    const lastApplied = this.#options.applying(id, start);
    return lastApplied !== undefined && lastApplied < end ? { id, lastApplied, end } : undefined;
  }
}

/** Describes replays as the cause of a timeout. Undefined if there are none. */
export function replayCause(replays: readonly ReplayProgress[]): RaftError | undefined {
  if (replays.length === 0) return undefined;
  const peers = replays.map(({ id, lastApplied, end }) => `${id} is at entry ${lastApplied} of ${end}`);
  return withoutStack(() => new RaftError("ERR_TIMEOUT", `the log is being replayed: ${peers.sort().join(", ")}`));
}
