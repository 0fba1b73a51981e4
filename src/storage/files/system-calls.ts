import { closeSync, openSync, readFileSync } from "node:fs";

/** The code of a file system error, such as ENOENT. */
export function codeOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException | undefined)?.code;
}

/** The operation's result, or undefined if it fails with one of the codes. */
export function ignoring<Result>(codes: readonly string[], operation: Promise<Result>): Promise<Result | undefined> {
  return operation.catch((error: unknown) => throwUnless(codes, error));
}

/** Like {@link ignoring}, for an operation that blocks. */
export function ignoringSync<Result>(codes: readonly string[], operation: () => Result): Result | undefined {
  try {
    return operation();
  } catch (error) {
    return throwUnless(codes, error);
  }
}

function throwUnless(codes: readonly string[], error: unknown): undefined {
  if (!codes.includes(codeOf(error) ?? "")) throw error;
}

export function readIfExists(file: string): Buffer | undefined {
  return ignoringSync(["ENOENT"], () => readFileSync(file));
}

/** Opens a file or a folder for the duration of `use`, which must be synchronous. */
export function withOpen<Result>(path: string, flags: string, use: (descriptor: number) => Result): Result {
  const descriptor = openSync(path, flags);
  try {
    return use(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
