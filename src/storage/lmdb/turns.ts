import { randomInt } from "node:crypto";
import { closeSync, existsSync, openSync, readSync, writeSync } from "node:fs";
import { dirname, join } from "node:path";
import { RaftError } from "../../base/errors.ts";
import { delay, wallNow } from "../../timers.ts";
import { writeZeros } from "../files/free-space.ts";

/*
 * Opening an LMDB environment can damage it while another process commits. `mdb_env_open2` reads the number of the last
 * transaction from the data file, and then writes it into the lock file. If another process commits in between, its
 * transaction is forgotten. The next one gets the same number and overwrites pages that are in use, which damages the
 * store or ends the process. So the writer of a store and the processes that open it take turns.
 *
 * They find each other through a file of float64 numbers, called slots. The first slot has the id of the process that
 * is committing, or 0. Each of the others belongs to a process that is opening the store, and says when its turn ends
 * at the latest.
 */

/** The longest turn of a process that opens the store. If the process dies, nobody waits for it longer than this. */
const TURN_MS = 2_000;
/** How long to wait for a commit. On a very busy disk, one can take seconds. */
const MAX_WAIT_MS = 30_000;
const POLL_MS = 1;
const SLOT_BYTES = 8;
const OPENER_SLOTS = 511;
const FILE_BYTES = (1 + OPENER_SLOTS) * SLOT_BYTES;

/** The file of the slots, in the store's folder `path`. */
export function turnsFile(path: string): string {
  return join(path, "turns");
}

/** The turns of the process that writes to a store. */
export class WriterTurns {
  readonly #descriptor: number;

  /** @throws the errors of the file system. */
  constructor(path: string) {
    const file = turnsFile(path);
    if (!existsSync(file)) writeZeros(file, FILE_BYTES);
    this.#descriptor = openSync(file, "r+");
  }

  /** Calls `commit` while no process opens the store. */
  run<T>(commit: () => T): T {
    try {
      writeSlot(this.#descriptor, 0, process.pid);
      while (isOpening(this.#descriptor)) {
        // Both want a turn at the same time. The writer gives way.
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
 * Calls `open`, which opens the store in the folder `path`, while no process commits to it.
 * @throws RaftError `ERR_STORAGE_FAILED` when a commit does not end; the errors of `open` and of the file system.
 */
export async function whileNobodyCommits<T>(path: string, open: () => T): Promise<T> {
  // Without this file, the store was never opened for writing.
  if (!existsSync(turnsFile(path))) return open();
  const descriptor = openSync(turnsFile(path), "r+");
  const slot = findFreeSlot(descriptor);
  try {
    const deadline = wallNow() + MAX_WAIT_MS;
    for (;;) {
      // The turn begins again in each round, so that there is a whole turn left when the commit has ended.
      const until = wallNow() + TURN_MS;
      writeSlot(descriptor, slot, until);
      const pid = readSlots(descriptor)[0] ?? 0;
      if (pid === 0) return open();
      // A process that was killed during a commit has left its id in the slot. A new writer cannot have begun to commit
      // since, as long as this turn lasts.
      if (!(await mayBeCommitting(path, pid)) && wallNow() < until) {
        writeSlot(descriptor, slot, wallNow() + TURN_MS);
        return open();
      }
      if (wallNow() > deadline) {
        throw new RaftError("ERR_STORAGE_FAILED", `process ${pid} has been committing to it for ${MAX_WAIT_MS} ms`);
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

function readSlots(descriptor: number): Float64Array {
  const all = new Float64Array(1 + OPENER_SLOTS);
  readSync(descriptor, all, 0, FILE_BYTES, 0);
  return all;
}

/**
 * Whether a slot is in use. A time that is too far away was written when the clock was wrong, by a process that has
 * died.
 */
function isInUse(until: number | undefined): boolean {
  if (until === undefined || until === 0) return false;
  const now = wallNow();
  return until > now && until <= now + TURN_MS;
}

function isOpening(descriptor: number): boolean {
  return readSlots(descriptor).subarray(1).some(isInUse);
}

function findFreeSlot(descriptor: number): number {
  const all = readSlots(descriptor);
  let slot = 1 + randomInt(OPENER_SLOTS);
  while (isInUse(all[slot])) slot = 1 + randomInt(OPENER_SLOTS);
  return slot;
}

/** Whether the process that has its id in the first slot may be alive. */
async function mayBeCommitting(path: string, pid: number): Promise<boolean> {
  // Loaded only here, since peers only use `WriterTurns` and start sooner without this module.
  const { findHolder, isNeighbour, isProcess, patienceWith } = await import("../lock/holder.ts");
  // The process that writes to a store of a cluster owns the cluster's directory. If it runs in another container, its
  // id means nothing here, but the lock of the directory shows whether it lives.
  const directory = dirname(path);
  const holder = findHolder(directory);
  return holder === undefined || isNeighbour(holder) ? isProcess(pid) : (await patienceWith(directory, holder)) > 0;
}

function pause(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, POLL_MS);
}
