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

/** Decides partitions in a thread of the pool. @returns their results, in the same order. */
export default function work({ name, partitions, limits }: Task): PartitionResult[] {
  const model = modelNamed(name);
  return partitions.map((operations) => {
    const checking = checkPartition(operations, model, limits);
    let step = checking.next();
    while (step.done !== true) step = checking.next();
    return step.value;
  });
}
