import { randomInt } from "node:crypto";
import { closeSync, existsSync, openSync, readSync, writeSync } from "node:fs";
import { dirname, join } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { delay, wallNow } from "../../timers.ts";
import { writeZeros } from "../files/free-space.ts";

/*
 * Opening an LMDB environment while another process commits can damage it. `mdb_env_open2` reads the last transaction
 * number from the data file and then writes it into the lock file. If another process commits in between, its
 * transaction is forgotten: the next one gets the same number and overwrites live pages, which damages the store or
 * crashes the process. A store's writer and the processes that open it must therefore exclude each other.
 *
 * They coordinate through a file of float64 slots. The first slot holds the pid of the committing process, or 0. Each
 * of the others belongs to a process that is opening or closing the store, and holds the expiry time of its lease.
 */

/** The lease of a process that opens the store. If the process dies, the writer waits at most this long. */
const LEASE_MS = 2_000;
/** How long to wait for a commit. On a very busy disk, one can take seconds. */
const MAX_WAIT_MS = 30_000;
const POLL_MS = 1;
const SLOT_BYTES = 8;
const OPENER_SLOTS = 511;
const FILE_BYTES = (1 + OPENER_SLOTS) * SLOT_BYTES;

/** The store's writer has not finished its commit in time. */
export class StalledCommit extends RaftError {}

export function slotFile(path: string): string {
  return join(path, "turns");
}

/** The writer's side of the lock. */
export class CommitLock {
  readonly #descriptor: number;

  /** @throws file system errors. */
  constructor(path: string) {
    const file = slotFile(path);
    if (!existsSync(file)) writeZeros(file, FILE_BYTES);
    this.#descriptor = openSync(file, "r+");
  }

  /** Calls `commit` while no process is opening the store. */
  run<T>(commit: () => T): T {
    try {
      writeSlot(this.#descriptor, 0, process.pid);
      while (isOpening(this.#descriptor)) {
        // On contention, the writer backs off.
        writeSlot(this.#descriptor, 0, 0);
        pause();
        writeSlot(this.#descriptor, 0, process.pid);
      }
      return commit();
    } finally {
      writeSlot(this.#descriptor, 0, 0);
    }
  }

  close(): void {
    closeSync(this.#descriptor);
  }
}

/**
 * Calls `open`, which opens or closes the store in the folder `path`, while no process is committing to it.
 * @throws StalledCommit `ERR_STORAGE_FAILED` if a commit does not finish; errors from `open` and the file system.
 */
export async function withoutCommits<T>(path: string, open: () => T): Promise<T> {
  // Without this file, the store was never opened for writing.
  if (!existsSync(slotFile(path))) return open();
  const descriptor = openSync(slotFile(path), "r+");
  const slot = findFreeSlot(descriptor);
  try {
    const deadline = wallNow() + MAX_WAIT_MS;
    for (;;) {
      // The lease is renewed on each attempt, so that a full lease remains when the commit finishes.
      const until = wallNow() + LEASE_MS;
      writeSlot(descriptor, slot, until);
      const pid = readSlots(descriptor)[0] ?? 0;
      // A value that is not a pid is either 0, or corruption that the next commit overwrites.
      if (!Number.isInteger(pid) || pid <= 0) return open();
      // A process that was killed during a commit leaves its pid in the slot. No new writer can have started a commit
      // since, as long as this lease has not expired.
      if (!(await mayBeCommitting(path, pid)) && wallNow() < until) {
        writeSlot(descriptor, slot, wallNow() + LEASE_MS);
        return open();
      }
      if (wallNow() > deadline) {
        throw new StalledCommit("ERR_STORAGE_FAILED", `process ${pid} has been committing to it for ${MAX_WAIT_MS} ms`);
      }
      await delay(POLL_MS);
    }
  } finally {
    writeSlot(descriptor, slot, 0);
    closeSync(descriptor);
  }
}

function writeSlot(descriptor: number, slot: number, value: number): void {
  writeSync(descriptor, Float64Array.of(value), 0, SLOT_BYTES, slot * SLOT_BYTES);
}

const slots = new Float64Array(1 + OPENER_SLOTS);

/** The result is valid until the next call. Allocating and copying it would add 5 % to a small commit. */
function readSlots(descriptor: number): Float64Array {
  readSync(descriptor, slots.fill(0), 0, FILE_BYTES, 0);
  return slots;
}

/**
 * Whether a slot is in use. An expiry too far in the future was written under a wrong clock, by a process that has
 * died.
 */
function isInUse(until: number | undefined): boolean {
  if (until === undefined || until === 0) return false;
  const now = wallNow();
  return until > now && until <= now + LEASE_MS;
}

function isOpening(descriptor: number): boolean {
  const all = readSlots(descriptor);
  for (let slot = 1; slot <= OPENER_SLOTS; slot++) if (isInUse(all[slot])) return true;
  return false;
}

function findFreeSlot(descriptor: number): number {
  const all = readSlots(descriptor);
  let slot = 1 + randomInt(OPENER_SLOTS);
  while (isInUse(all[slot])) slot = 1 + randomInt(OPENER_SLOTS);
  return slot;
}

/** Whether the process whose pid is in the first slot may be alive. */
async function mayBeCommitting(path: string, pid: number): Promise<boolean> {
  // Imported lazily, since peers only use `CommitLock` and start faster without this module.
  const {
    findHolder,
    sharesPidNamespace,
    isProcess,
    silenceTimeoutOf: patienceWith,
  } = await import("../lock/holder.ts");
  // The process that writes to a cluster's store owns the cluster's directory. If it runs in another container, its pid
  // means nothing here, but the directory lock shows whether it is alive.
  const directory = dirname(path);
  const holder = findHolder(directory);
  return holder === undefined || sharesPidNamespace(holder)
    ? isProcess(pid)
    : (await patienceWith(directory, holder)) > 0;
}

/** Blocks the thread until the next attempt at a lock. */
export function pause(ms = POLL_MS): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}
