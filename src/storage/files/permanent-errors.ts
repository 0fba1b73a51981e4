import { constants } from "node:os";

/** The errors that a system always reports for a file that cannot be used, however often it is tried. */
const REFUSALS = ["EROFS", "ENOTDIR", "EISDIR", "ELOOP", "ENAMETOOLONG"] as const;
/** On Windows these errors can also mean that another process has the file open for a moment. */
const DENIALS = process.platform === "win32" ? [] : (["EACCES", "EPERM"] as const);

/** Contains the numbers of the errors too, since LMDB reports those. */
const CODES = new Set<unknown>([...REFUSALS, ...DENIALS].flatMap((name) => [name, constants.errno[name]]));

/** Whether an error will come again until a person changes permissions, names or mounts. */
export function isPermanent(error: unknown): boolean {
  for (let at = error; at instanceof Error; at = at.cause) if ("code" in at && CODES.has(at.code)) return true;
  return false;
}
