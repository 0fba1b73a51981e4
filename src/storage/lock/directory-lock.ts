import { randomUUID } from "node:crypto";
import { removeFile } from "../../base/system/busy-files.ts";
import type { Moment } from "../../base/time/moment.ts";
import { adviseIfDenied } from "../files/permanent-errors.ts";
import { suspectAll } from "../suspect-store.ts";
import { findHolder, heldHere, isOfThisBoot } from "./holder.ts";
import { isRemoved, type LivenessSocket, openLivenessSocket } from "./liveness-socket.ts";
import { becomeHolder, lockFile, socketName } from "./lock-chain.ts";
import { type HeldLock, LockRenewer, type RenewalOptions } from "./lock-renewer.ts";

/** The exclusive right to use a directory. It ends with `release`, or with the thread that locked the directory. */
export interface DirectoryLock {
  /** Whether the former holder may merely be suspended, and resume later. */
  readonly isFormerSilent: boolean;
  /**
   * Returns the lock for `adoptLock` in another thread, which must start at once. Until then this thread renews the
   * lock, and must not be blocked for more than a few seconds. It must also stay alive afterwards, since the lock ends
   * with it.
   */
  handOver(): HeldLock;
  /**
   * Resumes renewing the lock in this thread.
   * @returns whether the lock is still held. If not, this process must no longer write to the directory.
   */
  takeBack(): Promise<boolean>;
  /**
   * Whether the directory at the locked path still contains this lock. False if it was unmounted, emptied, replaced or
   * taken.
   */
  isInPlace(): boolean;
  /** Releases the directory. Call it when nothing in this process writes to it any more. */
  release(): Promise<void>;
}

/**
 * Locks a directory for exclusive use by this thread.
 *
 * A dead holder's lock is taken over, whenever it died. The holder may have been a process in this container, in
 * another container or on another machine, or a thread of this process together with all threads that it started. A
 * takeover needs a few seconds if silence is the only evidence that the holder is dead. Unless the holder is known
 * to have died during this boot of this machine, its stores become suspect; see suspect-store.ts.
 * @param options `isTemporary`: whether the directory may be removed once this holder has died.
 * @throws RaftError `ERR_DIRECTORY_IN_USE`, whose message names the holder.
 */
export async function lockDirectory(
  directory: string,
  { isTemporary, ...options }: { readonly isTemporary?: boolean } & Partial<RenewalOptions> = {},
): Promise<DirectoryLock> {
  const owner = randomUUID();
  let socket: LivenessSocket | undefined;
  const leave = () => {
    socket?.close();
    heldHere().delete(owner);
  };
  let lock: HeldLock;
  let isFormerSilent: boolean;
  try {
    const names = () => ({ token: owner, owner, door: socket?.name, isTemporary });
    const taken = await becomeHolder(directory, () => {
      // The lock must not become visible before this thread can be recognized as alive.
      heldHere().add(owner);
      socket ??= openLivenessSocket(directory, socketName(owner));
      return names();
    });
    lock = { directory, names: names(), at: taken.at };
    isFormerSilent = taken.isFormerSilent;
    if (taken.former !== undefined && (isFormerSilent || !isOfThisBoot(taken.former))) suspectAll(directory);
  } catch (error) {
    leave();
    throw error;
  }
  const held = adoptLock(lock, options, leave);
  await held.takeBack();
  return { ...held, isFormerSilent };
}

/**
 * Adopts, in another thread, the lock that `handOver` returned. Renewal starts with `takeBack`.
 * @param leave called when the lock has been released.
 */
export function adoptLock(lock: HeldLock, options: Partial<RenewalOptions>, leave = (): void => {}): DirectoryLock {
  const { directory, names } = lock;
  const { door: socketFile } = names;
  /** The liveness socket, if this thread had to recreate it. */
  let socket: LivenessSocket | undefined;
  const onConfirmed = (at: Moment) => {
    options.onConfirmed?.(at);
    if (socketFile === undefined || !isRemoved(directory, socketFile)) return;
    socket?.close();
    socket = openLivenessSocket(directory, socketFile);
  };
  const renewer = new LockRenewer(lock, { onLost() {}, ...options, onConfirmed });
  return {
    isFormerSilent: false,
    handOver() {
      void renewer.stop();
      return lock;
    },
    async takeBack() {
      await renewer.start();
      return !renewer.isLost;
    },
    isInPlace: () => renewer.isInPlace(),
    async release() {
      await renewer.stop();
      try {
        if (findHolder(directory)?.owner === names.owner) removeFile(lockFile(directory));
      } finally {
        socket?.close();
        leave();
      }
    },
  };
}

/** Like `lockDirectory`, for a command that the wrong user may have run. */
export function lockAsOwner(path: string): Promise<DirectoryLock> {
  return lockDirectory(path).catch((error: unknown) => {
    throw adviseIfDenied(
      error,
      `This user cannot write to ${path}. Make it writable, or run this as its owner or as root`,
    );
  });
}
