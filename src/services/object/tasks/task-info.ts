import { type ErrorDetails, withDetails } from "../../../base/errors/thrown.ts";
import { deserialize } from "../../../encoding/values/copy.ts";
import { classesOf } from "../classes/description.ts";
import { queueIn } from "../common/object-names.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { allTimers } from "../executor/store-reads.ts";
import type { Task } from "../store/protocol.ts";

/** A task that has failed permanently. `code`, `cause` and `errors` are those of its last error. */
export interface FailedTask extends ErrorDetails {
  readonly queue: string;
  readonly key: string;
  readonly input: unknown;
  readonly group: string | undefined;
  /** How many attempts have failed. */
  readonly failures: number;
  /** The error of the last one, as text, with its code and its causes. */
  readonly error: string;
}

/** The failed tasks of all queues. Each page is read linearizably. */
export async function* readFailedTasks({
  session,
  descriptions,
}: FeatureHost): AsyncGenerator<FailedTask, void, undefined> {
  for await (const [object, key, task] of allTimers(session, { ask: "failed tasks", from: "" })) {
    const { given, origin, group, failures = 0, error = "", errorDetails } = task as Task;
    const input = deserialize(given, classesOf(descriptions, origin));
    yield {
      queue: queueIn(object),
      key,
      input,
      group,
      failures,
      error: withDetails(error, errorDetails),
      ...errorDetails,
    };
  }
}
