import { adviseIfDenied } from "../directory/advice.ts";
import { type DirectoryLock, lockDirectory } from "../directory/directory-lock.ts";

/** Like `lockDirectory`, for a command that the wrong user may have run. */
export function lockAsOwner(path: string): Promise<DirectoryLock> {
  return lockDirectory(path).catch((error: unknown) => {
    throw adviseIfDenied(
      error,
      `This user cannot write to ${path}. Make it writable, or run this as its owner or as root`,
    );
  });
}
