import { RaftError } from "../../base/errors.ts";
import { isFull } from "../../storage/files/free-space.ts";

/** Runs `attempt`, and wraps a file system error in a RaftError that says what was being attempted. */
export async function explainErrors<Result>(what: string, attempt: () => Promise<Result>): Promise<Result> {
  try {
    return await attempt();
  } catch (cause) {
    if (cause instanceof RaftError) throw cause;
    const code = isFull(cause) ? "ERR_STORAGE_FULL" : "ERR_STORAGE_FAILED";
    throw new RaftError(code, `${what}: ${(cause as Error).message}`, { cause });
  }
}
