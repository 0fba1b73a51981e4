import { readFileSync, readlinkSync, statfsSync } from "node:fs";
import { constants, uptime } from "node:os";
import { wallNow } from "../../timers.ts";
import { unlessThrown } from "../errors/thrown.ts";

/*
 * What differs between operating systems, and the probes that only some of them answer. No other module reads
 * `process.platform`, so a test can imitate a system by replacing `platform`.
 */

/** The behaviour of an operating system. */
export interface Platform {
  /** Whether /proc has a path to each open file, and `statfs` names the type of a file system. */
  readonly isLinux: boolean;
  /** Whether local sockets are named pipes, which have no file, and disappear with the thread that listens. */
  readonly hasNamedPipes: boolean;
  /** Whether a socket whose backlog is full refuses connections, just like one on which nobody listens. */
  readonly refusesWhenBacklogIsFull: boolean;
  /** Whether an open file can keep others from deleting or replacing it, and from renaming its folder. */
  readonly locksOpenFiles: boolean;
  /** The flags with which a file or a folder must be opened in order to flush it. */
  readonly flushFlags: "r" | "r+";
  /**
   * Whether a write with O_DSYNC survives a power failure. On macOS it can stay in the drive's cache, which only
   * F_FULLFSYNC empties. The flushes of libuv and LMDB use that.
   */
  readonly hasDurableDsync: boolean;
  /** Whether the usual file systems treat names that differ only in case as the same. */
  readonly ignoresCase: boolean;
  /** Matches the names that a folder cannot have, among those made of letters, digits, `_`, `-` and `.`. */
  readonly reservedNames: RegExp | undefined;
  /** Whether `stat` and `fstat` agree on a file's device. On Windows they do not in some versions of libuv. */
  readonly hasStableDevices: boolean;
  /** Whether LMDB's numeric error codes are those of `errno`. On Windows the same numbers mean other errors. */
  readonly hasErrno: boolean;
  /** Whether a parent learns which signal has ended its child. On Windows it gets only an exit code. */
  readonly hasSignals: boolean;
  /** Whether the shell quotes with single quotes. */
  readonly hasPosixShell: boolean;
}

/** Describes a system, given its name in `process.platform`. */
export function platformOf(name: NodeJS.Platform): Platform {
  const isLinux = name === "linux";
  const isWindows = name === "win32";
  return {
    isLinux,
    hasNamedPipes: isWindows,
    refusesWhenBacklogIsFull: !isLinux && !isWindows,
    locksOpenFiles: isWindows,
    flushFlags: isWindows ? "r+" : "r",
    hasDurableDsync: name !== "darwin",
    ignoresCase: isWindows || name === "darwin",
    // Windows drops a final dot, so that "a." is the folder "a". The others are devices, with any extension.
    reservedNames: isWindows ? /\.$|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i : undefined,
    hasStableDevices: !isWindows,
    hasErrno: !isWindows,
    hasSignals: !isWindows,
    hasPosixShell: !isWindows,
  };
}

/** The system that this process runs on. */
export const platform: Platform = platformOf(process.platform);

/** Whether the `code` of an error is one of these system errors, by name as in Node.js, or by number as in LMDB. */
export function isErrorCode(code: unknown, names: readonly (keyof typeof constants.errno)[]): boolean {
  return names.some((name) => code === name || (platform.hasErrno && code === constants.errno[name]));
}

/** The signals that kill a process which has crashed. Any other signal came from another process. */
const CRASHES: ReadonlySet<string> = new Set(["SIGBUS", "SIGSEGV", "SIGABRT", "SIGFPE", "SIGILL", "SIGTRAP", "SIGSYS"]);
/** The exit codes on Windows after `taskkill` or `process.kill`, after `Stop-Process`, and when the console is closed. */
const TERMINATIONS: ReadonlySet<number | null> = new Set([1, 0xffff_ffff, 0xc000_013a]);

/**
 * Whether a child process was ended from outside, and so has neither crashed nor exited by itself.
 * @param hasThrown whether it has printed an uncaught error, after which it exits with code 1 too.
 */
export function wasTerminated(
  { exitCode, signalCode }: { readonly exitCode: number | null; readonly signalCode: string | null },
  hasThrown: boolean,
): boolean {
  if (signalCode !== null) return !CRASHES.has(signalCode);
  return !platform.hasSignals && !hasThrown && TERMINATIONS.has(exitCode);
}

/** What systems create unasked at the root of a volume, or in any folder. Most of it cannot be read by a user. */
const SYSTEM_FILES: ReadonlySet<string> = new Set([
  "lost+found",
  ...[".DS_Store", ".DocumentRevisions-V100", ".Spotlight-V100", ".TemporaryItems", ".Trashes", ".fseventsd"],
  ...["$RECYCLE.BIN", "$Recycle.Bin", "System Volume Information"],
]);

/** Whether a file or folder with this name belongs to an operating system. It may be another one that used the disk. */
export function isSystemFile(name: string): boolean {
  return SYSTEM_FILES.has(name);
}

/** What the system tells about its current boot, at one moment. */
export interface Boot {
  /** Undefined without /proc. */
  readonly id: string | undefined;
  /** The time since the boot, which includes sleep and hibernation, and does not follow changes of the clock. */
  readonly uptimeMs: number;
  /** The wall clock's time at that moment. */
  readonly wallMs: number;
}

/** Describes the current boot. */
export function readBoot(): Boot {
  return { id: readBootId(), uptimeMs: Math.round(uptime() * 1_000), wallMs: wallNow() };
}

/** What /proc says about a process. Nothing is known without /proc. */
export function processOf(pid: number): { processStart?: string | undefined; isDead?: boolean; isStopped?: boolean } {
  const stat = unlessThrown(() => readFileSync(`/proc/${pid}/stat`, "utf8"));
  if (stat === undefined) return {};
  // The second field is the program's name in brackets, and may contain any character; see proc(5).
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const [state = "", threads, processStart] = [fields[0], Number(fields[17]), fields[19]];
  return {
    processStart,
    // A zombie: killed, but not yet reaped by its parent. While it has other threads, one of them may still be writing.
    isDead: ["Z", "X"].includes(state) && threads <= 1,
    isStopped: state === "T",
  };
}

/** The id of the machine's current boot. Undefined if the system has none. */
export function readBootId(): string | undefined {
  return unlessThrown(() => readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim());
}

/** A C library of Linux. */
export type Libc = "glibc" | "musl";

/** The C library of this process. Undefined without /proc. */
export function readLibc(): Libc | undefined {
  const maps = unlessThrown(() => readFileSync("/proc/self/maps", "latin1"));
  if (maps === undefined) return undefined;
  return /\/(ld-musl-|libc\.musl-|musl\/.*libc\.so)/.test(maps) ? "musl" : "glibc";
}

/** The initial pid namespace, which contains all processes of the machine. It has this name on every Linux. */
const FIRST_PID_NAMESPACE = "pid:[4026531836]";

/** Whether there may be processes on this machine that this one cannot see. */
export function isInContainer(): boolean {
  return ![undefined, FIRST_PID_NAMESPACE].includes(readPidNamespace());
}

/** The name of this process's pid namespace. Undefined if the system has no such namespaces. */
export function readPidNamespace(): string | undefined {
  return unlessThrown(() => readlinkSync("/proc/self/ns/pid"));
}

/**
 * The file systems that only one machine can reach, by their numbers in Linux (statfs(2)). Other machines may reach all
 * others: network file systems, folders that a virtual machine shares with its host, and FUSE, which can be anything.
 */
const LOCAL_FILE_SYSTEMS: ReadonlyMap<number, string> = new Map([
  [0xef53, "ext4"],
  [0x58465342, "xfs"],
  [0x9123683e, "btrfs"],
  [0x2fc12fc1, "zfs"],
  [0xf2f52010, "f2fs"],
  [0xca451a4e, "bcachefs"],
  [0x01021994, "tmpfs"],
  [0x858458f6, "ramfs"],
  [0x794c7630, "overlay"],
  [0x3153464a, "jfs"],
  [0x52654973, "reiserfs"],
  [0x3434, "nilfs"],
  [0x4d44, "vfat"],
  [0x2011bab0, "exfat"],
  [0x7366746e, "ntfs3"],
  [0x482b, "hfsplus"],
]);

/** The name of the file system that holds a directory, or else its number. @throws file system errors. */
export function fileSystemOf(directory: string): string {
  const { type } = statfsSync(directory);
  return LOCAL_FILE_SYSTEMS.get(type) ?? `file system 0x${type.toString(16)}`;
}

/**
 * Whether no other machine can reach a directory. Only Linux can tell, so elsewhere every directory counts as local.
 */
export function isLocal(directory: string): boolean {
  if (!platform.isLinux) return true;
  return unlessThrown(() => LOCAL_FILE_SYSTEMS.has(statfsSync(directory).type)) ?? false;
}
