import { hashSeed } from "../base/random.ts";
import type { ApplyContext } from "./state-machine.ts";

// What commands see in the place of the clocks and of random numbers. It follows from the command's entry, so that it is the same on
// every peer and each time that the entry is applied.

/** The clock stands still while a command is carried out, so a loop that waits for it would never end. */
const MAX_READINGS = 1_000_000;
/** What modules see while they are loaded, and constructors: the beginning of 2000. */
const LOADING = { index: 0, time: Date.UTC(2000, 0) };

type Entry = Pick<ApplyContext, "index" | "time">;

/** Undefined between commands. */
let entry: Entry | undefined;
let readings = 0;
/** The random numbers of the entry; undefined if there was none drawn yet. */
let words: (() => number) | undefined;
/** Each seed with the last entry that it is for, in their order. */
let seeds: readonly { readonly seed: number; readonly lastIndex: number }[] = [];

/** A cluster from whose backup another one was made, and the last entry that it has written of the other's log. */
export interface FormerCluster {
  readonly cluster: string;
  readonly lastIndex: number;
}

/**
 * Gives the commands of a cluster random numbers that another cluster does not draw. Entries from former clusters draw what they have
 * drawn there, since clients were told their results.
 */
export function seedCommands(cluster: string, former: readonly FormerCluster[] = []): void {
  const all = [...former, { cluster, lastIndex: Number.POSITIVE_INFINITY }];
  seeds = all.map(({ cluster: id, lastIndex }) => ({ seed: hashSeed(id), lastIndex }));
}

/** Does the same for a state machine that has a seed in its state. A restored backup then draws the same numbers again. */
export function setCommandSeed(seed: number): void {
  if (seeds[0]?.seed !== seed || seeds.length > 1) seeds = [{ seed, lastIndex: Number.POSITIVE_INFINITY }];
}

/** From now on this entry's command is carried out. */
export function beginCommand(at: Entry): void {
  entry = at;
  readings = 0;
  words = undefined;
}

/** See {@link watchSteps}. */
let onStep = () => {};

/** Has `tell` called at each {@link beginStep} of the commands that this thread carries out. */
export function watchSteps(tell: () => void): void {
  onStep = tell;
}

/**
 * Begins a step of a command that has several, such as the calls of an object that travel together. Each step may read the clock as often,
 * and take as long, as a command.
 */
export function beginStep(): void {
  readings = 0;
  onStep();
}

/** See {@link watchProgress}. */
let onProgress = () => {};

/** Has `tell` called at each {@link reportProgress} in this thread. */
export function watchProgress(tell: () => void): void {
  onProgress = tell;
}

/** Says that a call of a built-in state machine whose work grows with the data is not stuck. */
export function reportProgress(): void {
  onProgress();
}

export function endCommand(): void {
  entry = undefined;
}

/** Makes an instance: in a command as a part of that, or else as always. */
export function construct<Made>(make: () => Made): Made {
  if (entry !== undefined) return make();
  beginCommand(LOADING);
  try {
    return make();
  } finally {
    endCommand();
  }
}

/** Loads a module. */
export async function whileLoading<Loaded>(load: () => Promise<Loaded>): Promise<Loaded> {
  beginCommand(LOADING);
  try {
    return await load();
  } finally {
    endCommand();
  }
}

/** Milliseconds since 1970; undefined between commands. @throws Error if a loop waits for the clock. */
export function commandTime(): number | undefined {
  if (entry === undefined) return undefined;
  if (++readings > MAX_READINGS) {
    throw new Error("the clock stands still while a command is carried out, so a loop must not wait for it");
  }
  return entry.time;
}

/** 32 random bits, for anything but secrets; undefined between commands. */
export function commandWord(): number | undefined {
  if (entry === undefined) return undefined;
  words ??= drawWords(entry);
  return words();
}

/** sfc32 of PractRand. No two entries begin with the same state, so that the UUIDs made of it are unique. */
function drawWords({ index, time }: Entry): () => number {
  const seed = seeds.find(({ lastIndex }) => index <= lastIndex)?.seed ?? 0;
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
