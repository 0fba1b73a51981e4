import { hashSeed } from "../../base/random.ts";
import { keyedStream } from "../release/secret.ts";
import type { ApplyContext } from "../state-machine.ts";

// The clocks and random numbers that commands see. They are derived from the command's log entry, so they are the same
// on every peer and on every replay.

/** The clock is frozen while a command runs, so a loop that waits for it would never end. */
const MAX_READINGS = 1_000_000;
/** What module initialization and constructors see: the start of the year 2000. */
const LOADING = { index: 0, time: Date.UTC(2000, 0) };

/** The time that a call sees. Together with the index, it seeds the call's random numbers. */
export interface Entry extends Pick<ApplyContext, "index" | "time"> {
  /** What `performance.now` shows. Default: `time`. */
  readonly monotonicTime?: number;
}

/** Undefined between commands. */
let entry: Entry | undefined;
let readings = 0;
/** The entry's random number generator; undefined until the first number is drawn. */
let words: (() => number) | undefined;
/** Whether the call changes the replicated state, as a command or a migration does. */
let isReplicated = false;
/** The secret of that call. Undefined if an earlier build has logged it, and for any other call. */
let secret: string | undefined;
/** The bytes that the secret yields for the entry; undefined until the first ones are drawn. */
let stream: ((length: number) => Uint8Array) | undefined;
/** See {@link setCommandSecret}. */
let nextSecret: string | undefined;
/** The seeds in log order, each with the last entry that it applies to. */
let seeds: readonly { readonly seed: number; readonly lastIndex: number }[] = [];

/** A cluster whose backup was restored into another cluster, and the last entry that it contributed to the log. */
export interface FormerCluster {
  readonly cluster: string;
  readonly lastIndex: number;
}

/**
 * Seeds the commands' random numbers, so that they differ between clusters. Entries from former clusters keep their
 * original seed, since clients have already received their results. The secret of the thread's last cluster is dropped.
 */
export function seedCommands(cluster: string, former: readonly FormerCluster[] = []): void {
  const all = [...former, { cluster, lastIndex: Number.POSITIVE_INFINITY }];
  seeds = all.map(({ cluster: id, lastIndex }) => ({ seed: hashSeed(id), lastIndex }));
  nextSecret = undefined;
}

/** Binds a function to the present seeds, so that a later instance of a state machine draws the numbers of the first. */
export function withPresentSeeds<Made>(make: () => Made): () => Made {
  const present = seeds;
  return () => {
    const later = seeds;
    seeds = present;
    try {
      return make();
    } finally {
      seeds = later;
    }
  };
}

/**
 * Sets the secret of the next commands, which is that of the version mark before them. Undefined if it has none, since
 * an earlier build has logged them. The logs of the built-in state machines have no marks.
 */
export function setCommandSecret(given: string | undefined): void {
  nextSecret = given;
}

/**
 * Sets the seed of a state machine that stores one in its state. A restored backup then draws the same numbers again.
 */
export function setCommandSeed(seed: number): void {
  if (seeds[0]?.seed !== seed || seeds.length > 1) seeds = [{ seed, lastIndex: Number.POSITIVE_INFINITY }];
}

/** What a migration to this version sees if it runs at a start: the time of loading, and numbers that no command draws. */
export function migrationEntry(version: number): Entry {
  return { index: -1 - version, time: LOADING.time };
}

/** Marks the start of this entry's command. */
export function beginCommand(at: Entry): void {
  beginCall(at);
  isReplicated = true;
  // Replicas run a `migrationEntry` at different marks, whose secrets differ.
  if (at.index > 0) secret = nextSecret;
}

/** Like {@link beginCommand}, for a call that only reads the state, or that runs on one thread. */
export function beginCall(at: Entry): void {
  entry = at;
  readings = 0;
  words = undefined;
  isReplicated = false;
  secret = undefined;
  stream = undefined;
}

/** See {@link watchSteps}. */
let onStep = () => {};

/** Registers a listener for each {@link beginStep} in this thread. */
export function watchSteps(listener: () => void): void {
  onStep = listener;
}

/**
 * Starts one step of a multi-step command, such as a batch of calls to an object. Each step has the same limits on
 * clock reads and duration as a whole command.
 */
export function beginStep(): void {
  readings = 0;
  onStep();
}

/** Restarts the limit on clock reads, for a call that may read the clock once for each record. */
export function resetReadings(): void {
  readings = 0;
}

/** See {@link watchProgress}. */
let onProgress = () => {};

/** Registers a listener for each {@link reportProgress} in this thread. */
export function watchProgress(listener: () => void): void {
  onProgress = listener;
}

/** Signals that a built-in state machine is not stuck in a call whose duration grows with the data. */
export function reportProgress(): void {
  onProgress();
}

/** Whether the current or last command has read the clock or drawn a random number. */
export function hasReadClockOrRandom(): boolean {
  return readings > 0 || words !== undefined || stream !== undefined;
}

export function isCommandRunning(): boolean {
  return entry !== undefined;
}

/**
 * Whether a command or a migration is running whose version mark has no hash, or that has no mark. What an earlier build
 * has tolerated must not throw in it, since its client may have been told that it succeeded.
 */
export function isOldCommandRunning(): boolean {
  return entry !== undefined && isReplicated && secret === undefined;
}

/** Whether any other command or migration is running. */
export function isNewCommandRunning(): boolean {
  return entry !== undefined && secret !== undefined;
}

export function endCommand(): void {
  entry = undefined;
}

/** Gives this thread its real clocks and random numbers until the returned function is called. */
export function pauseCommand(): () => void {
  const paused = entry;
  entry = undefined;
  return () => {
    entry = paused;
  };
}

/** Runs a call that is not a command with the clock and random numbers of `at`. A command that is running keeps its own. */
export function runAt<Result>(at: Entry, run: () => Result): Result {
  const outer = { entry, readings, words, isReplicated, secret, stream };
  beginCall(at);
  try {
    return run();
  } finally {
    ({ entry, readings, words, isReplicated, secret, stream } = outer);
  }
}

/** Like {@link runAt}, for a migration, which has the secret and the restrictions of a command. */
export function runAsCommand<Result>(at: Entry, run: () => Result): Result {
  return runAt(at, () => {
    beginCommand(at);
    return run();
  });
}

/** Runs a constructor with the current command's clock, or with the fixed loading time if no command is running. */
export function construct<Made>(make: () => Made): Made {
  if (entry !== undefined) return make();
  beginCall(LOADING);
  try {
    return make();
  } finally {
    endCommand();
  }
}

let isConstructing = false;

/** Like {@link construct}, for a state machine, whose initial state must be the same on every peer. */
export function constructMachine<Made>(make: () => Made): Made {
  isConstructing = true;
  try {
    return construct(make);
  } finally {
    isConstructing = false;
  }
}

/** The running code that must not use real randomness, in the words of an error. Undefined if there is none. */
export function deterministicCode(): string | undefined {
  if (isConstructing && entry !== undefined) return "the constructor or a migration of a state machine";
  return isNewCommandRunning() ? "a command" : undefined;
}

let hasDrawn = false;

/** Whether a module has drawn a random number while this thread loaded it. */
export function hasModuleDrawn(): boolean {
  return hasDrawn;
}

let hasDrawnAtLoad = false;

/** Whether a module or a constructor has drawn a random number in this thread, outside any command. */
export function hasLoadingDrawn(): boolean {
  return hasDrawnAtLoad;
}

/** Loads a module with the clock fixed at the loading time. */
export async function whileLoading<Loaded>(load: () => Promise<Loaded>): Promise<Loaded> {
  beginCall(LOADING);
  try {
    return await load();
  } finally {
    hasDrawn ||= words !== undefined;
    endCommand();
  }
}

/** The entry of the running call, for a built-in state machine. Unlike {@link commandTime}, this counts as no reading. */
export function runningEntry(): Entry | undefined {
  return entry;
}

/** Milliseconds since 1970; undefined between commands. @throws Error after {@link MAX_READINGS} readings. */
export function commandTime(): number | undefined {
  if (entry === undefined) return undefined;
  if (++readings > MAX_READINGS) {
    const limit = `the clock is frozen while a command runs, and may be read at most ${MAX_READINGS} times`;
    throw new Error(`${limit}: read it once before a loop or a sort, and do not wait for it`);
  }
  return entry.time;
}

/** Like {@link commandTime}, for `performance.now`. */
export function commandMonotonicTime(): number | undefined {
  const time = commandTime();
  return entry?.monotonicTime ?? time;
}

/** 32 random bits, not cryptographically secure; undefined between commands. */
export function commandWord(): number | undefined {
  if (entry === undefined) return undefined;
  hasDrawnAtLoad ||= entry === LOADING;
  words ??= drawWords(entry);
  return words();
}

/** The command's next unpredictable bytes; undefined unless {@link isNewCommandRunning}. */
export function commandBytes(length: number): Uint8Array | undefined {
  if (entry === undefined || secret === undefined) return undefined;
  // The copies of a cluster may share a secret, but not a seed.
  stream ??= keyedStream(secret, `${seedAt(entry.index)} ${entry.index} ${entry.time}`);
  return stream(length);
}

function seedAt(index: number): number {
  return seeds.find(({ lastIndex }) => index <= lastIndex)?.seed ?? 0;
}

/** The sfc32 generator of PractRand. No two entries start from the same state, so UUIDs derived from it are unique. */
function drawWords({ index, time }: Entry): () => number {
  const seed = seedAt(index);
  let [a, b, c, d] = [index | 0, Math.floor(index / 2 ** 32) ^ seed, time | 0, Math.floor(time / 2 ** 32)];
  const next = () => {
    const word = (a + b + d) | 0;
    d = (d + 1) | 0;
    a = b ^ (b >>> 9);
    b = (c + (c << 3)) | 0;
    c = (((c << 21) | (c >>> 11)) + word) | 0;
    return word >>> 0;
  };
  for (let round = 0; round < 15; round++) next();
  return next;
}
