/**
 * The kinds of state machine call. Each peer publishes its current call in shared memory, so that the supervisor can
 * name the call if it never returns or the thread dies in it.
 */
const CALLS = ["none", "load", "apply", "query", "snapshot", "restore"] as const;

/**
 * A state machine call. `load` imports the module and creates the instance; the others are its methods. For `snapshot`
 * and `restore`, the work from one chunk to the next counts as one call.
 */
export type MachineCall = (typeof CALLS)[number];

/** The minimum time allowed for loading a module and its imports. An overloaded computer compiles TypeScript slowly. */
export const MIN_LOAD_MS = 60_000;

/** The methods that the kind of their call does not identify. They are numbers, so that publishing one is a single store. */
export const Method = {
  construct: 1,
  applyEncoded: 2,
  prepareQuery: 3,
  restore: 4,
  beginRestore: 5,
  add: 6,
  finish: 7,
  migrate: 8,
  opened: 9,
} as const;
export type Method = (typeof Method)[keyof typeof Method];

const METHOD_NAMES: Record<Method, string> = {
  [Method.construct]: "its constructor",
  [Method.applyEncoded]: "applyEncoded()",
  [Method.prepareQuery]: "prepareQuery()",
  [Method.restore]: "restore()",
  [Method.beginRestore]: "beginRestore()",
  [Method.add]: "add() of beginRestore()",
  [Method.finish]: "finish() of beginRestore()",
  [Method.migrate]: "migrate()",
  [Method.opened]: "opened()",
};

/** A peer's current call, with the index of the entry being applied or of the last entry that the state reflects. */
export interface CurrentCall {
  readonly call: MachineCall;
  readonly index: number;
  readonly method?: Method | undefined;
}

/**
 * A peer's block holds the call, the index, the call count, the number of parts, the method, the id of the query and
 * the number of steps of snapshots. It fills a cache line to avoid false sharing.
 */
const BLOCK_FLOATS = 8;

/** Allocates the shared memory for `peers` peers, none of which is in a call. */
export function createMachineCalls(peers: number): SharedArrayBuffer {
  return new SharedArrayBuffer(peers * BLOCK_FLOATS * 8);
}

/**
 * The current call of one peer. The peer's thread writes it; the supervisor reads it, and clears it after the thread
 * has died. Atomics are unnecessary because the supervisor polls.
 */
export class MachineCalls {
  readonly #floats: Float64Array;

  /** @param position see `Slot.position`. */
  constructor(buffer: SharedArrayBuffer, position: number) {
    this.#floats = new Float64Array(buffer, position * BLOCK_FLOATS * 8, BLOCK_FLOATS);
  }

  /** @param parts how many parts of the state the call has been given, and may still be working on. */
  enter(call: MachineCall, index: number, parts = 1, method?: Method): void {
    this.#floats[4] = method ?? 0;
    this.#floats[1] = index;
    this.#floats[3] = parts;
    this.#floats[2] = this.count + 1;
    if (call === "snapshot") this.#floats[6] = this.snapshotSteps + 1;
    this.#floats[0] = numberOf(call);
  }

  /** Reports progress in the current call, which restarts its timeout. */
  progress(): void {
    this.#floats[2] = this.count + 1;
  }

  leave(): void {
    this.#floats[0] = 0;
  }

  get current(): CurrentCall {
    const [call = 0, index = 0, , , method] = this.#floats;
    return { call: CALLS[call] ?? "none", index, method: call && method ? (method as Method) : undefined };
  }

  /** Announces the id, in its client's channel, of the query that the next calls of the kind `query` serve. */
  serve(queryId: number): void {
    this.#floats[5] = queryId;
  }

  /** The id of the query that is running; undefined if none is. */
  get queryId(): number | undefined {
    return this.current.call === "query" ? this.#floats[5] : undefined;
  }

  /** See {@link enter}. */
  get parts(): number {
    return this.#floats[3] ?? 1;
  }

  /** The number of calls of the kind `snapshot` so far. With a slow disk, a poll would hardly ever see one running. */
  get snapshotSteps(): number {
    return this.#floats[6] ?? 0;
  }

  /** The number of calls and progress reports so far. While it is unchanged, the peer has made no progress. */
  get count(): number {
    return this.#floats[2] ?? 0;
  }
}

/** The position in {@link CALLS}. Every command enters a call, and a `switch` on a constant argument is free. */
function numberOf(call: MachineCall): number {
  switch (call) {
    case "none":
      return 0;
    case "load":
      return 1;
    case "apply":
      return 2;
    case "query":
      return 3;
    case "snapshot":
      return 4;
    case "restore":
      return 5;
  }
}

/** Describes a call in an error message, with the name of the state machine's method if one is running. */
export function describeCall(current: CurrentCall): string {
  const { call, method } = current;
  if (method !== undefined) return `${describeWork(current)}, in ${METHOD_NAMES[method]}`;
  const isMethod = call === "apply" || call === "query" || call === "snapshot";
  return isMethod ? `${describeWork(current)}, in ${call}()` : describeWork(current);
}

/** Ends a sentence about a call that was given up: which limit it has exceeded, and for loading, the likely causes. */
export function describeOverrun({ call }: CurrentCall, stuckMs: number): string {
  if (call !== "load") return `took longer than ${stuckMs} ms`;
  const causes = "The computer is overloaded, or the top of a module or a constructor does not finish";
  return `took longer than ${Math.max(stuckMs, MIN_LOAD_MS)} ms. ${causes}`;
}

function describeWork({ call, index, method }: CurrentCall): string {
  if (method === Method.migrate) return `migrating the state of entry ${index}`;
  if (method === Method.opened) return `starting from the state of entry ${index}`;
  switch (call) {
    case "none":
      return "in no call of its state machine";
    case "load":
      return "loading its state machine";
    case "apply":
      return `applying the entry at index ${index}`;
    case "query":
      return `answering a query, with the entries up to ${index} applied`;
    case "snapshot":
      return `taking a snapshot of the state after entry ${index}`;
    case "restore":
      return `restoring the snapshot of entry ${index}`;
  }
}
