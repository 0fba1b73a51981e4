import { constants, copyFileSync, linkSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { removeFile, renamePath } from "../../base/system/busy-files.ts";
import { isSystemFile } from "../../base/system/platform.ts";
import { ANY_FILE } from "../../base/system/special-files.ts";
import { type Moment, momentNow } from "../../base/time/moment.ts";
import { monotonicNow } from "../../base/time/monotonic.ts";
import { delay } from "../../timers.ts";
import { createSynced } from "../files/durable-files.ts";
import { inheritOwner } from "../files/owner.ts";
import { codeOf, readIfExists } from "../files/system-calls.ts";
import {
  describeHolder,
  type Holder,
  holderHere,
  type Names,
  parseHolder,
  readHolder,
  silenceTimeoutOf,
} from "./holder.ts";
import { probe } from "./liveness-socket.ts";

/*
 * The file `lock` names the holder of a directory. This module replaces a dead holder, so that exactly one thread takes
 * its place:
 *
 * 1. A thread writes its own lock to the file `.lock-<its token>`.
 * 2. It becomes the successor of the dead holder by creating the file `.lock-after-<token of that holder>`. Only one
 *    process can create it. A successor may die as well, and get a successor of its own. So the holders form a chain
 *    that begins at `lock`, and a new thread follows the last one. If there is no `lock`, it creates that instead.
 * 3. It removes the files `.lock-<token>` of all others.
 * 4. If the head of the chain is still the one that it read first, it renames its own file to `lock`, and is the
 *    holder. Otherwise another thread was faster, and it starts again.
 * 5. It removes the rest of the chain.
 *
 * A thread on another machine may seem dead while it is merely suspended. Step 3 makes that safe: if it resumes in the
 * middle of these steps, its file is gone, and it has nothing left to rename to `lock`.
 */

const POLL_MS = 100;
const MAX_ATTEMPTS = 100;

const PREFIX = ".lock-";
/** The prefix of liveness sockets' file names. The next holder removes every such file on which nobody listens. */
export const SOCKET_PREFIX = `${PREFIX}door-`;
const SUCCESSOR_PREFIX = `${PREFIX}after-`;
/** The token that precedes the first holder, on file systems without hard links. */
const NOBODY = "nobody";

/** The holders from the head of the chain to the last one. */
interface Chain {
  readonly head: Holder | undefined;
  readonly last: Holder | undefined;
  /** Reads the last holder again. Undefined if it is gone. */
  readonly readLast: () => Holder | undefined;
  /** The last holder's heartbeat when the chain was read. */
  readonly lastBeat: string | undefined;
}

export function lockFile(directory: string): string {
  return join(directory, "lock");
}

export function socketName(owner: string): string {
  return `${SOCKET_PREFIX}${owner.slice(0, 8)}`;
}

/** Whether another thread is waiting to take over the directory. */
export function hasContenders(directory: string): boolean {
  return readdirSync(directory).some((name) => name.startsWith(PREFIX) && !name.startsWith(SOCKET_PREFIX));
}

/**
 * Makes this thread the holder of a directory.
 * @param me called if no live holder was found.
 * @returns `at`: a moment before the new lock became visible to others. `isFormerSilent`: whether the former holder was
 * presumed dead only because it was silent. It may have been suspended, and may resume later. `former`: the holder
 * that was replaced, if the directory had not been released.
 * @throws RaftError `ERR_DIRECTORY_IN_USE`, whose message names the holder.
 */
export async function becomeHolder(
  directory: string,
  me: () => Names,
): Promise<{ readonly at: Moment; readonly isFormerSilent: boolean; readonly former: Holder | undefined }> {
  let silenceMs = 0;
  let former: Holder | undefined;
  const at = await takeOver(directory, me, async ({ head, last }) => {
    former = head;
    silenceMs = last === undefined ? 0 : await silenceTimeoutOf(directory, last);
    if (last !== undefined && silenceMs === Number.POSITIVE_INFINITY) throw inUse(directory, last);
    return silenceMs;
  });
  return { at, isFormerSilent: silenceMs > 0, former };
}

/**
 * Confirms that this thread is still the holder. It replaces its own lock by the same protocol that a contender would
 * use, so only one of the two can succeed.
 * @returns a moment before the new lock became visible to others.
 * @throws RaftError `ERR_DIRECTORY_IN_USE`, whose message names the new holder; `ERR_STORAGE_CORRUPT` if the lock is
 * damaged, which does not show that another thread has taken it.
 */
export async function remainHolder(directory: string, me: Names): Promise<Moment> {
  readHolder(lockFile(directory));
  return takeOver(
    directory,
    () => me,
    async ({ head, last }) => {
      if (head !== undefined && head.owner !== me.owner) throw inUse(directory, head);
      if (last === undefined || last.owner === me.owner) return 0;
      // Another thread has begun to take over. If it is alive, it will soon reach the head or withdraw.
      return silenceTimeoutOf(directory, last);
    },
  );
}

/**
 * Becomes the successor of the last holder, and then the head of the chain.
 * @param requiredSilence returns how long the last holder must be silent first, in milliseconds. Infinity: the chain
 * must be read again.
 */
async function takeOver(
  directory: string,
  me: () => Names,
  requiredSilence: (chain: Chain) => Promise<number>,
): Promise<Moment> {
  let cause: unknown;
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    // Other threads are contending too. On a network file system their changes take a while to become visible.
    if (attempt > 0) await delay(attempt);
    const chain = readChain(directory);
    const silenceMs = await requiredSilence(chain);
    if (silenceMs === Number.POSITIVE_INFINITY) continue;
    const holder = holderHere(directory, me());
    const ownFile = `${PREFIX}${holder.token}`;
    try {
      // A live holder sees this file, and responds by writing heartbeats into its lock.
      createSynced(join(directory, ownFile), JSON.stringify(holder));
      if (silenceMs > 0 && !(await staysSilent(directory, chain, silenceMs))) continue;
      const at = momentNow();
      if (!becomeHead(directory, ownFile, chain, silenceMs > 0)) continue;
      await removeContenders(directory, holder);
      return at;
    } catch (error) {
      // Another thread won the race. It has taken the name, or it has become the holder and removed this thread's file.
      if (!["EEXIST", "ENOENT"].includes(codeOf(error) ?? "")) throw error;
      cause = error;
    } finally {
      removeFile(join(directory, ownFile));
    }
  }
  throw new RaftError("ERR_STORAGE_FAILED", `${directory} could not be locked in ${MAX_ATTEMPTS} attempts`, { cause });
}

/** The error for a directory that another holder has locked. */
export function inUse(directory: string, holder: Holder): RaftError {
  return new RaftError(
    "ERR_DIRECTORY_IN_USE",
    `${directory} is in use by ${describeHolder(holder)} (see ${lockFile(directory)})`,
  );
}

function readChain(directory: string): Chain {
  const head = readHead(directory);
  let last = head;
  let readLast = () => readHead(directory);
  for (;;) {
    const before = last?.token ?? NOBODY;
    const next = readSuccessor(directory, before);
    if (next === undefined) return { head, last, readLast, lastBeat: last && beatOf(directory, last) };
    last = next;
    readLast = () => readSuccessor(directory, before);
  }
}

/** A damaged lock is treated as an unknown holder. If that holder is alive, its heartbeats change the text. */
function readHead(directory: string): Holder | undefined {
  const text = readIfExists(lockFile(directory))?.toString();
  return text === undefined ? undefined : (parseHolder(text) ?? { pid: 0, thread: 0, token: "damaged", beat: text });
}

function successorOf(directory: string, token: string): string {
  return join(directory, `${SUCCESSOR_PREFIX}${token}`);
}

/** The successor of the holder with this token. */
function readSuccessor(directory: string, token: string): Holder | undefined {
  const text = readIfExists(successorOf(directory, token))?.toString();
  if (text === undefined) return undefined;
  // An incomplete file is either still being copied, or its writer has died. The length in the token shows whether it
  // is still growing.
  return parseHolder(text) ?? { pid: 0, thread: 0, token: `${token}-${text.length}`, beat: "" };
}

/**
 * Waits until the last holder has been silent for `silenceMs`.
 * @returns false if the chain has changed.
 * @throws RaftError `ERR_DIRECTORY_IN_USE` if the holder's heartbeat changes.
 */
async function staysSilent(directory: string, chain: Chain, silenceMs: number): Promise<boolean> {
  const since = monotonicNow();
  for (;;) {
    // Read the clock before the lock: an earlier reading of the lock proves nothing, since this thread may have been
    // suspended since.
    const now = monotonicNow();
    if (!isLastTheSame(directory, chain)) return false;
    if (now - since >= silenceMs) return true;
    await delay(POLL_MS);
  }
}

function isLastTheSame(directory: string, { last, readLast, lastBeat }: Chain): boolean {
  const now = readLast();
  if (now === undefined || now.token !== last?.token) return false;
  if (beatOf(directory, now) !== lastBeat) throw inUse(directory, now);
  return true;
}

/**
 * A holder's heartbeat. A lock in the older format has none, so the modification times of the stores' files are used
 * instead.
 */
function beatOf(directory: string, { beat }: Holder): string {
  if (beat !== undefined) return beat;
  const folders = readdirSync(directory, { withFileTypes: true }).filter(
    (entry) => entry.isDirectory() && !isSystemFile(entry.name),
  );
  const files = folders.flatMap(({ name }) => readdirSync(join(directory, name)).map((file) => join(name, file)));
  return files.map((file) => statSync(join(directory, file), ANY_FILE)?.mtimeNs).join();
}

/**
 * Becomes the successor of the last holder, and moves this thread's lock to the head.
 * @param isSilent whether the last holder is presumed dead only because it was silent.
 * @returns false if the chain has changed.
 */
function becomeHead(directory: string, ownFile: string, chain: Chain, isSilent: boolean): boolean {
  const { head, last } = chain;
  const lock = lockFile(directory);
  if (last === undefined && tryLink(join(directory, ownFile), lock)) return true;
  const successor = successorOf(directory, last?.token ?? NOBODY);
  if (!tryLink(join(directory, ownFile), successor)) {
    copyFileSync(join(directory, ownFile), successor, constants.COPYFILE_EXCL);
    inheritOwner(successor);
  }
  try {
    // From now on the last holder can see its successor. If it wrote a heartbeat before that, it is still the holder.
    if (isSilent && !isLastTheSame(directory, chain)) return false;
    for (const name of readdirSync(directory)) {
      const isContender =
        name.startsWith(PREFIX) && !name.startsWith(SOCKET_PREFIX) && !name.startsWith(SUCCESSOR_PREFIX);
      if (isContender && name !== ownFile) removeFile(join(directory, name));
    }
    if (readHead(directory)?.token !== head?.token) return false;
    renamePath(join(directory, ownFile), lock);
    return true;
  } finally {
    removeFile(successor);
  }
}

/** Creates a hard link, whose name must be new. @returns false on file systems without hard links. */
function tryLink(file: string, name: string): boolean {
  try {
    linkSync(file, name);
    return true;
  } catch (error) {
    if (codeOf(error) === "ENOENT") throw error;
    if (codeOf(error) !== "EEXIST") return false;
    // If a file server's reply was lost, the request is retried and fails although the first attempt succeeded.
    if (readIfExists(name)?.toString() === readIfExists(file)?.toString()) return true;
    throw error;
  }
}

/** Removes other contenders' files, except the liveness sockets of live threads, which may become the next holder. */
async function removeContenders(directory: string, { door: ownSocket }: Holder): Promise<void> {
  for (const name of readdirSync(directory)) {
    if (!name.startsWith(PREFIX) || name === ownSocket) continue;
    if (name.startsWith(SOCKET_PREFIX) && (await probe(directory, name)) === "open") continue;
    removeFile(join(directory, name));
  }
}
