import { type Callback, DISCARD, type Effect, RENEW, type Task } from "../protocol.ts";

// A running task of a group outlasts its cancellation, to block the group until the attempt has ended. It needs no data for that.

/** The callbacks of a task. Its removal needs their objects. */
export type Callbacks = Pick<Task, "onSuccess" | "onFailure">;

/**
 * The effects that remove the input, the origin's id, the error and the callbacks' arguments of a cancelled task.
 *
 * Its worker may remove the task at any time without a conflict, so they must not bring it back. A renewal merges into the
 * stored task and keeps its lease. If there is none, it stores a failed one, which the second effect discards.
 */
export function redactTask(object: string, key: string, { onSuccess, onFailure }: Callbacks): Effect[] {
  const blank = {
    method: "",
    given: "[null]",
    at: 0,
    due: null,
    error: undefined,
    errorDetails: undefined,
    stack: undefined,
    originId: undefined,
    ...(onSuccess && { onSuccess: withoutArguments(onSuccess) }),
    ...(onFailure && { onFailure: withoutArguments(onFailure) }),
  };
  return [
    [RENEW, object, key, blank as Omit<typeof blank, "error" | "errorDetails">],
    [DISCARD, object, key],
  ];
}

function withoutArguments([object, method]: Callback): Callback {
  return [object, method, "[[]]"];
}
