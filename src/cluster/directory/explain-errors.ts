import { storageError } from "../../storage/tables/codec.ts";

/** Runs `attempt`, and wraps a file system error in a RaftError that says what was being attempted. */
export async function explainErrors<Result>(what: string, attempt: () => Promise<Result>): Promise<Result> {
  try {
    return await attempt();
  } catch (cause) {
    throw storageError(what, cause);
  }
}
