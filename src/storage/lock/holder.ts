import { hostname } from "node:os";
import { join } from "node:path";
import { threadId } from "node:worker_threads";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import {
  isInContainer,
  isLocal,
  platform,
  processOf,
  readBoot,
  readBootId,
  readPidNamespace,
} from "../../base/system/platform.ts";
import { wallNow } from "../../timers.ts";
import { codeOf, readIfExists } from "../files/system-calls.ts";
import { probe } from "./liveness-socket.ts";

/**
 * The thread that owns a directory, as described by the lock file. A lock in the older format has only the fields up
 * to `token`: its holder has no liveness socket, and writes no heartbeat.
 */
export interface Holder {
  readonly pid: number;
  /** When the process started, in clock ticks since boot, which detects pid reuse. Undefined without /proc. */
  readonly processStart?: string | undefined;
  readonly bootId?: string | undefined;
  readonly thread: number;
  /** The id of this lock file. */
  readonly token: string;
  /** The id of the holder. It remains the same when the holder replaces its lock file by a new one. */
  readonly owner?: string | undefined;
  /** The pid namespace in which `pid` is valid. Each container has its own. */
  readonly pidNamespace?: string | undefined;
  readonly host?: string | undefined;
  /** The file name of the holder's liveness socket; see liveness-socket.ts. The key is part of the stored format. */
  readonly door?: string | undefined;
  /** Whether the directory was created only for this holder, and is removed with it; see temporary-folders.ts. */
  readonly isTemporary?: boolean | undefined;
  /** Whether the holder has found that no other machine can reach the directory. */
  readonly isLocal?: boolean | undefined;
  /** The heartbeat: a timestamp that the holder renews; see lock-renewer.ts. */
  readonly beat?: string | undefined;
}

/** After this long without a heartbeat, a holder is considered dead, whatever else is unknown; see lock-renewer.ts. */
const SILENT_MS = 6_000;
/**
 * The same timeout for a holder whose process appears to have exited, if other machines can reach the directory: two
 * missed heartbeats. Cloned virtual machines share their boot id and pids, so the process may be alive on another one.
 */
const GONE_MS = 2_500;

/**
 * The holders in this thread, by `owner`. All copies of this module in the thread share the set, including other
 * versions. It distinguishes a live lock from one that an earlier supervisor in the same thread left behind.
 */
const REGISTRY = Symbol.for("flotilla.directoryLocks");
export function heldHere(): Set<string> {
  const global = globalThis as { [REGISTRY]?: Set<string> };
  global[REGISTRY] ??= new Set();
  return global[REGISTRY];
}

/** The ids with which a new holder describes itself. */
export type Names = Pick<Holder, "token" | "door" | "isTemporary"> & { readonly owner: string };

/** Describes this thread as the holder of `directory`. */
export function holderHere(directory: string, names: Names): Holder {
  return {
    pid: process.pid,
    processStart: processOf(process.pid).processStart,
    bootId: readBootId(),
    thread: threadId,
    ...names,
    pidNamespace: readPidNamespace(),
    host: hostname(),
    isLocal: isLocal(directory),
    beat: beatNow(),
  };
}

/** Parses the text of a lock file. Undefined if it does not describe a holder. */
export function parseHolder(text: string): Holder | undefined {
  try {
    const holder = JSON.parse(text) as Holder;
    if (Number.isInteger(holder.pid) && /^[\w-]+$/.test(holder.token)) return holder;
  } catch {
    // The text is truncated, or is not from a lock file.
  }
  return undefined;
}

/**
 * Reads a lock file. Undefined if it does not exist.
 * @throws RaftError `ERR_STORAGE_CORRUPT` when it does not describe a holder.
 */
export function readHolder(file: string): Holder | undefined {
  const text = readIfExists(file)?.toString();
  const holder = text === undefined ? undefined : parseHolder(text);
  if (text === undefined || holder !== undefined) return holder;
  throw new RaftError("ERR_STORAGE_CORRUPT", `${file} does not identify its holder; remove it if no process holds it`);
}

/** The holder of a directory. Undefined if there is no readable lock file. */
export function findHolder(directory: string): Holder | undefined {
  return unlessThrown(() => readHolder(join(directory, "lock")));
}

/**
 * How many milliseconds the holder of `directory` must go without a heartbeat before it is considered dead: 0 if it is
 * known to be dead, Infinity if it is known to be alive.
 *
 * The pid can only prove that the holder is dead: a live process may have its directory elsewhere, and this lock may
 * have been copied along with the folder. The liveness socket can prove either, but a refused connection means a dead
 * thread only on the holder's own machine. If both the holder and this thread find the directory on a local disk, then
 * they are on the same machine, or the lock was copied, or the machine was restarted. On macOS a refusal proves
 * nothing, since the socket of a blocked thread refuses too once its backlog is full.
 */
export async function silenceTimeoutOf(directory: string, holder: Holder): Promise<number> {
  if (holder.beat === undefined) {
    // A lock in the older format gives only the process id, which means nothing in another container.
    if (isOtherBoot(holder)) return 0;
    if (!hasExited(holder)) return Number.POSITIVE_INFINITY;
    return isInContainer() ? SILENT_MS : 0;
  }
  const isGone = sharesPidNamespace(holder) && hasExited(holder);
  const isAlone = holder.isLocal === true && isLocal(directory) && (hasBootIds() || isSameSystem(holder));
  if (isGone && isAlone) return 0;
  const { door: socket } = holder;
  const liveness = socket === undefined ? "missing" : await probe(directory, socket);
  if (liveness === "open") return Number.POSITIVE_INFINITY;
  if (liveness === "closed" && isAlone && !platform.refusesWhenBacklogIsFull) return 0;
  return isGone ? GONE_MS : SILENT_MS;
}

/** Describes a holder, in a message that says why a directory is in use. */
export function describeHolder(holder: Holder): string {
  const { pid, thread, host } = holder;
  if (pid === 0) return "a process whose lock cannot be read";
  const name = `process ${pid}`;
  if (holder.beat !== undefined) {
    if (!isSameSystem(holder)) return `${name} on the host ${host}`;
    if (!sharesPidNamespace(holder)) return `${name} of another container, ${host}`;
  }
  if (pid !== process.pid) return processOf(pid).isStopped ? `${name}, which was stopped by a signal` : name;
  return `${name}, which is this one${thread === threadId ? "" : `, in its thread ${thread}`}`;
}

/** A new heartbeat. All have the same length, so that each can overwrite the previous one in place. */
export function beatNow(): string {
  return String(wallNow()).padStart(BEAT_CHARACTERS, "0");
}
const BEAT_CHARACTERS = 16;

/** The heartbeat's offset from the end of a lock file. */
export const BEAT_FROM_END = BEAT_CHARACTERS + '"}'.length;

/** Whether the system has boot ids, which also distinguish machines. Otherwise host names are used. */
function hasBootIds(): boolean {
  return readBootId() !== undefined;
}

function isOtherBoot(holder: Holder): boolean {
  const bootId = readBootId();
  return holder.bootId !== undefined && bootId !== undefined && holder.bootId !== bootId;
}

/** Whether the holder of `directory` may be alive on another machine. */
export function isElsewhere(directory: string, holder: Holder): boolean {
  return !isSameSystem(holder) && !(holder.isLocal === true && isLocal(directory));
}

/**
 * Whether the holder appears to be on this machine, and from its current boot. A container may have its own boot id.
 */
function isSameSystem(holder: Holder): boolean {
  return hasBootIds() ? !isOtherBoot(holder) : holder.host === hostname();
}

/** Whether the holder is known to have run on this machine since its last boot, so that none of its writes is lost. */
export function isOfThisBoot(holder: Holder): boolean {
  const { id, uptimeMs, wallMs } = readBoot();
  if (id !== undefined) return holder.bootId === id;
  return holder.host === hostname() && Number(holder.beat) >= wallMs - uptimeMs;
}

/** Whether the holder shares this process's pid namespace. This is assumed for the older format, which lacks it. */
export function sharesPidNamespace(holder: Holder): boolean {
  if (holder.beat === undefined) return true;
  return isSameSystem(holder) && holder.pidNamespace === readPidNamespace();
}

/** Whether this process can see a process with that id. */
export function isProcess(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    // Any other error means that the process exists, but may not be signalled by this one.
    return codeOf(error) !== "ESRCH";
  }
}

/** Whether the holder has exited. Only valid for a holder in this process's pid namespace. */
function hasExited(holder: Holder): boolean {
  if (!isProcess(holder.pid)) return true;
  const now = processOf(holder.pid);
  if (now.isDead) return true;
  const starts = [now.processStart, holder.processStart];
  if (!starts.includes(undefined) && starts[0] !== starts[1]) return true;
  return holder.pid === process.pid && holder.thread === threadId && !heldHere().has(holder.owner ?? holder.token);
}
