/**
 * The calls of a state machine. Each peer writes the call that it is in to shared memory. So the supervisor can name the
 * call if it never returns, or if the thread died in it.
 */
const CALLS = ["none", "load", "apply", "query", "snapshot", "restore"] as const;

/**
 * A call of the state machine. `load` imports its module and creates the instance. The others are its methods. For
 * `snapshot` and `restore`, the work from one chunk to the next counts as one call.
 */
export type MachineCall = (typeof CALLS)[number];

/** The call that a peer is in, and its entry: the one that is applied, or the last one that the state contains. */
export interface CurrentCall {
  readonly call: MachineCall;
  readonly index: number;
}

/**
 * A peer's block: the call, the entry, the number of calls, and the parts. It fills a cache line, so that peers do not slow each
 * other down.
 */
const BLOCK_FLOATS = 8;

/** The memory for this number of peers. None of them is in a call. */
export function createMachineCalls(peers: number): SharedArrayBuffer {
  return new SharedArrayBuffer(peers * BLOCK_FLOATS * 8);
}

/**
 * The current call of one peer. The peer's thread writes it. The supervisor reads it, and clears it after the thread
 * has died. Atomics are not needed, since the supervisor reads again and again.
 */
export class MachineCalls {
  readonly #floats: Float64Array;

  /** @param position the peer's position in the list of peers. */
  constructor(buffer: SharedArrayBuffer, position: number) {
    this.#floats = new Float64Array(buffer, position * BLOCK_FLOATS * 8, BLOCK_FLOATS);
  }

  /** @param parts how many parts of the state the call has been given, and may still be working on. */
  enter(call: MachineCall, index: number, parts = 1): void {
    this.#floats[1] = index;
    this.#floats[3] = parts;
    this.#floats[2] = this.count + 1;
    this.#floats[0] = numberOf(call);
  }

  /** The current call has made progress, and its time begins anew. */
  progress(): void {
    this.#floats[2] = this.count + 1;
  }

  leave(): void {
    this.#floats[0] = 0;
  }

  get current(): CurrentCall {
    return { call: CALLS[this.#floats[0] ?? 0] ?? "none", index: this.#floats[1] ?? 0 };
  }

  /** See {@link enter}. */
  get parts(): number {
    return this.#floats[3] ?? 1;
  }

  /** The number of calls and of reports of progress so far. While it stays the same, the peer is at the same point. */
  get count(): number {
    return this.#floats[2] ?? 0;
  }
}

/**
 * The position in {@link CALLS}. A `switch` costs nothing where the call is a constant, and every command enters a
 * call.
 */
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

/** Describes a call in an error message. */
export function describeCall({ call, index }: CurrentCall): string {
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
