import { type ErrorData, errorData } from "../../../base/errors/error-data.ts";
import { RaftError } from "../../../base/errors/errors.ts";
import type { Operation } from "../history.ts";
import { modelNamed } from "./models.ts";
import { checkPartition, type Limits, type PartitionResult } from "./partition.ts";

/** Partitions that a thread of the pool decides. */
export interface Task {
  /** The name of the model. */
  readonly name: string;
  readonly partitions: readonly (readonly Operation<unknown, unknown>[])[];
  readonly limits: Limits;
}

/** The partitions' results, in the same order. A RaftError is returned as data, since a clone would lose its code. */
export type TaskResult = PartitionResult[] | { readonly error: ErrorData };

/** Decides partitions in a thread of the pool. */
export default function work({ name, partitions, limits }: Task): TaskResult {
  const model = modelNamed(name);
  try {
    return partitions.map((operations) => {
      const checking = checkPartition(operations, model, limits);
      let step = checking.next();
      while (step.done !== true) step = checking.next();
      return step.value;
    });
  } catch (error) {
    if (!(error instanceof RaftError)) throw error;
    return { error: errorData(error, error.code) };
  }
}
