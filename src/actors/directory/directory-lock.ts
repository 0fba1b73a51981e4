import { randomUUID } from "node:crypto";
import { rmSync } from "node:fs";
import { heldHere, readHolder } from "../../storage/lock/holder.ts";
import { type LivenessSocket, openLivenessSocket } from "../../storage/lock/liveness-socket.ts";
import type { HeldLock } from "../shared/held-lock.ts";
import { becomeHolder, doorName, lockFile } from "./lock-chain.ts";
import { LockKeeper } from "./lock-keeper.ts";

/** The exclusive right to use a directory. It ends with `release`, or with the thread that locked the directory. */
export interface DirectoryLock {
  /** Whether the former user may have been paused, and go on later. */
  readonly isFormerSilent: boolean;
  /**
   * Returns the lock for a `LockKeeper` in another thread, which must start at once. Until then this thread renews the
   * lock, and must not be blocked for more than a few seconds. It must also stay alive afterwards, since the lock ends
   * with it.
   */
  handOver(): HeldLock;
  /**
   * Renews the lock in this thread again.
   * @returns whether the lock was kept. If not, this process must not write to the directory any more.
   */
  takeBack(): Promise<boolean>;
  /** Releases the directory. Call it when nothing in this process writes to it any more. */
  release(): Promise<void>;
}

/**
 * Locks a directory for one user in this thread.
 *
 * The lock of a dead holder is taken over, at whatever point it died. The holder may have been a process, in this
 * container, in another one or on another machine, or a thread of this process with all threads that it had started.
 * This takes some seconds if only the holder's silence shows that it is dead.
 * @param options `isTemporary`: whether the directory may be removed when this holder has died.
 * @throws RaftError `ERR_DIRECTORY_IN_USE`, whose message names the holder; `ERR_STORAGE_CORRUPT` if the lock's file is
 * invalid.
 */
export async function lockDirectory(
  directory: string,
  { isTemporary }: { readonly isTemporary?: boolean } = {},
): Promise<DirectoryLock> {
  const owner = randomUUID();
  let door: LivenessSocket | undefined;
  const leave = () => {
    door?.close();
    heldHere().delete(owner);
  };
  let lock: HeldLock;
  let isFormerSilent: boolean;
  try {
    const names = () => ({ token: owner, owner, door: door?.name, isTemporary });
    const taken = await becomeHolder(directory, () => {
      // The lock must not become visible before this thread can be recognized as alive.
      heldHere().add(owner);
      door ??= openLivenessSocket(directory, doorName(owner));
      return names();
    });
    lock = { directory, names: names(), at: taken.at };
    isFormerSilent = taken.isFormerSilent;
  } catch (error) {
    leave();
    throw error;
  }
  const keeper = new LockKeeper(lock, { onSure: () => {}, onLost: () => {} });
  await keeper.start();
  return {
    isFormerSilent,
    handOver() {
      void keeper.stop();
      return lock;
    },
    async takeBack() {
      await keeper.start();
      return !keeper.isLost;
    },
    async release() {
      await keeper.stop();
      try {
        if (readHolder(lockFile(directory))?.owner === owner) rmSync(lockFile(directory), { force: true });
      } finally {
        leave();
      }
    },
  };
}
