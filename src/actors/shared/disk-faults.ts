import { tagged } from "../../base/errors/error-data.ts";
import type { PeerId } from "../../raft/message.ts";
import type { FaultCall } from "../transport/faults.ts";
import { POSITIONS } from "../transport/roster.ts";

/** The fault of a peer's disk. An omitted fault does not occur. */
export interface DiskFault {
  /** How much longer each write takes, in milliseconds, at most 60,000. The peer does nothing else meanwhile. */
  readonly delayMs?: number | undefined;
  /**
   * Makes each write fail, and each start of the peer: `full` with `ERR_STORAGE_FULL`, as `ENOSPC` does, and `error`
   * with `ERR_STORAGE_FAILED`, as `EIO` does.
   */
  readonly fail?: "full" | "error" | undefined;
}

/** By their numbers in shared memory. */
const FAILURES = [undefined, "full", "error"] as const;

/** The error that the system would report for this failure. */
export function diskError(fail: "full" | "error"): Error {
  const [code, text] = fail === "full" ? ["ENOSPC", "no space left on device"] : ["EIO", "i/o error"];
  return tagged(Object.assign(new Error(`${code}: ${text}, write (injected by faults.disk)`), { code }), "injected");
}

/** The fault of a peer's disk as a call. Empty if the disk has none. */
export function diskInForce(id: PeerId, fault: DiskFault): FaultCall[] {
  return fault.delayMs || fault.fail ? [["disk", id, fault]] : [];
}

/** The faults of the peers' disks, in shared memory, so that they outlast a peer's thread. */
export class DiskFaults {
  readonly buffer: SharedArrayBuffer;
  /** One word for each position: the delay in microseconds, times four, plus the number of the failure. */
  readonly #words: Int32Array;

  constructor(buffer = new SharedArrayBuffer(POSITIONS * Int32Array.BYTES_PER_ELEMENT)) {
    this.buffer = buffer;
    this.#words = new Int32Array(buffer);
  }

  /** Replaces a fault. A write that has begun keeps its delay. */
  set(position: number, { delayMs = 0, fail }: DiskFault): void {
    Atomics.store(this.#words, position, Math.round(delayMs * 1_000) * 4 + FAILURES.indexOf(fail));
  }

  get(position: number): DiskFault {
    const word = Atomics.load(this.#words, position);
    return { delayMs: (word >> 2) / 1_000 || undefined, fail: FAILURES[word & 3] };
  }

  has(position: number): boolean {
    return Atomics.load(this.#words, position) !== 0;
  }

  /** Ends all faults, and the delays of the writes that have begun. */
  clear(): void {
    for (const position of this.#words.keys()) {
      this.set(position, {});
      Atomics.notify(this.#words, position);
    }
  }

  /**
   * Delays or fails a write of this peer.
   * @param mayWait false while the peer holds its gate, since it could not be terminated.
   */
  beforeWrite(position: number, mayWait: boolean): void {
    const word = Atomics.load(this.#words, position);
    if (word === 0) return;
    if (mayWait) Atomics.wait(this.#words, position, word, (word >> 2) / 1_000);
    const fail = FAILURES[word & 3];
    if (fail !== undefined) throw diskError(fail);
  }
}
