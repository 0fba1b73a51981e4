import { RaftError } from "../../base/errors/errors.ts";
import { isErrorCode, platform } from "../../base/system/platform.ts";
import { codeOf } from "./system-calls.ts";

/** Errors that mean a file is unusable, no matter how often the operation is retried. */
const UNUSABLE = ["EROFS", "ENOTDIR", "EISDIR", "ELOOP", "ENAMETOOLONG"] as const;
/** On Windows these errors can also mean that another process has the file open for a moment. */
const ACCESS_DENIED = ["EACCES", "EPERM"] as const;

/** Whether an error will recur until an operator changes permissions, names or mounts. */
export function isPermanent(error: unknown): boolean {
  const names = platform.locksOpenFiles ? UNUSABLE : [...UNUSABLE, ...ACCESS_DENIED];
  for (let at = error; at instanceof Error; at = at.cause) if ("code" in at && isErrorCode(at.code, names)) return true;
  return false;
}

/** Adds advice to a file system error that denies write access. Other errors are returned as they are. */
export function adviseIfDenied(error: unknown, advice: string): unknown {
  if (!["EACCES", "EPERM", "EROFS"].includes(codeOf(error) ?? "")) return error;
  return new RaftError("ERR_STORAGE_FAILED", `${(error as Error).message}. ${advice}`, { cause: error });
}
