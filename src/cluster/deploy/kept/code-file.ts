import {
  type BigIntStats,
  closeSync,
  constants,
  fstatSync,
  openSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { crc32 } from "../../../base/bytes/crc32.ts";
import { messageOf, unlessThrown } from "../../../base/errors/thrown.ts";
import { removeFile } from "../../../base/system/busy-files.ts";
import { PRIVATE_FILE } from "../../../base/system/private-modes.ts";
import { inheritOwner } from "../../../storage/files/owner.ts";
import { syncOpen } from "../../../storage/files/sync.ts";

/*
 * A file of code in a peer's folder: the line `<format> <birth> <checksum>`, and a text. It is not data, so one that is
 * missing, damaged or of another format costs only the replay by that code.
 *
 * A start runs the text, so it must be what this user has written in this very place:
 *
 * - The file, the peer's folder and the directory belong to this user, and nobody else may write them.
 * - That is not enough, since whoever unpacks a stranger's directory owns it. So the file records its own inode and birth
 *   time, which no copy has.
 *
 * The hash in the log only selects the file: whoever can write one can write the other.
 */

const FORMAT = "flotilla/code/1";

/** The mode's bits that let the group or everyone write. */
const SHARED = 0o022n;

/** What {@link readCodeFile} has found. */
export interface CodeFile {
  /** Undefined if the file cannot be read, or is damaged. */
  readonly text: string | undefined;
  /** Why the text must not run. Undefined if the file itself is trusted; see {@link distrustOfFolder}. */
  readonly distrust: string | undefined;
}

/** Reads a file of code. It never throws, and neither follows a link nor waits for a pipe. */
export function readCodeFile(path: string): CodeFile {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    const stats = fstatSync(descriptor, { bigint: true });
    const content = stats.isFile() ? readFileSync(descriptor, "utf8") : "";
    const end = content.indexOf("\n");
    const [format, birth, checksum] = content.slice(0, end).split(" ");
    const text = content.slice(end + 1);
    if (format !== FORMAT || checksum !== String(crc32(text)))
      return { text: undefined, distrust: `${path} is damaged` };
    return {
      text,
      distrust: distrustOfBirth(path, stats, birth) ?? distrustOfAccess(path, stats, dirname(dirname(path))),
    };
  } catch (error) {
    return { text: undefined, distrust: `${path} cannot be read (${messageOf(error)})` };
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** Why no code in a peer's folder must run. Undefined if a trusted file there may. */
export function distrustOfFolder(folder: string): string | undefined {
  const directory = dirname(folder);
  const reasons = [directory, folder].map((path) =>
    distrustOfAccess(path, statSync(path, { bigint: true }), directory),
  );
  return reasons.find((reason) => reason !== undefined);
}

/**
 * Replaces a file of code. When it returns, the content is durable, but the directory entry may not be.
 * @throws the error of the file system. No file is left then, since the previous one would pass for the new code.
 */
export function writeCodeFile(path: string, text: string): void {
  removeFile(path);
  const descriptor = openSync(path, "wx", PRIVATE_FILE);
  try {
    inheritOwner(path);
    const birth = birthOf(fstatSync(descriptor, { bigint: true }));
    writeFileSync(descriptor, `${FORMAT} ${birth} ${crc32(text)}\n${text}`);
    syncOpen(descriptor);
  } catch (error) {
    unlessThrown(() => removeFile(path));
    throw error;
  } finally {
    closeSync(descriptor);
  }
}

function distrustOfBirth(path: string, stats: BigIntStats, recorded: string | undefined): string | undefined {
  if (stats.birthtimeNs === 0n) return `the file system of ${path} has no birth times, so it could be a copy`;
  return recorded === birthOf(stats) ? undefined : `${path} was copied or unpacked, and only the original is trusted`;
}

function distrustOfAccess(path: string, { uid, mode }: BigIntStats, directory: string): string | undefined {
  if (Number(uid) !== process.geteuid?.()) {
    return `${path} belongs to the user ${uid}, and not to the app's (give the app a directory that its own user owns)`;
  }
  if ((mode & SHARED) === 0n) return undefined;
  return `other users may write ${path} (if none has, run chmod -R go-w on ${directory}, and start again)`;
}

function birthOf({ ino, birthtimeNs }: BigIntStats): string {
  return `${ino}-${birthtimeNs}`;
}
