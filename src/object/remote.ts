import { invalidFreshness, invalidTimeout } from "../actors/client/call-options.ts";
import { RaftError } from "../base/errors.ts";
import type { ObjectReadOptions } from "./executor/call-queue.ts";
import type { Executor } from "./executor/executor.ts";
import { isCopied } from "./runner/instance-runner.ts";
import type { Description } from "./runner/runner.ts";
import { serializeSized } from "./values/copy.ts";

/** What the calls of an object go through. */
export interface Target {
  readonly executor: Executor;
  readonly description: Description;
  /** The limit on the arguments of a call. */
  readonly maxCommandBytes: number;
}

/** The app-side stubs for a replicated object's methods. Each copies its arguments immediately. */
export function remoteMethods(
  target: Target,
  options: ObjectReadOptions = {},
): Record<string, (...given: unknown[]) => Promise<unknown>> {
  const { executor, description } = target;
  const { timeoutMs = 0 } = options;
  const invalid = invalidTimeout(timeoutMs) ?? invalidFreshness(options);
  const remote = (method: string) => {
    const isRead = description.reads.includes(method);
    // Not an async function: that would add two promises to every call.
    return (...values: unknown[]) =>
      new Promise((resolve, reject) => {
        if (invalid !== undefined) throw invalid;
        const { given, bytes } = copyArguments(method, values, target);
        executor.submit({
          method,
          given,
          isRead,
          options,
          bytes,
          resolve,
          reject,
          number: 0,
          submittedAt: 0,
          isSettled: false,
          onAbort: undefined,
        });
      });
  };
  return Object.fromEntries(description.methods.map((method) => [method, remote(method)]));
}

/** @throws RaftError `ERR_INVALID_COMMAND` for arguments that are too large, or cannot be copied. */
function copyArguments(method: string, values: readonly unknown[], { description, maxCommandBytes }: Target) {
  let given: string | readonly unknown[] = values;
  let bytes = 0;
  if (values.some(isCopied)) {
    try {
      ({ text: given, bytes } = serializeSized(values, `${method}: arguments`, description.classes));
    } catch (cause) {
      throw new RaftError("ERR_INVALID_COMMAND", (cause as Error).message, { cause });
    }
  } else {
    for (const value of values) bytes += typeof value === "string" ? value.length : 1;
  }
  if (bytes <= maxCommandBytes) return { given, bytes };
  const message = `${method}: arguments: ${bytes} bytes or more, expected at most ${maxCommandBytes}; raise maxCommandBytes`;
  throw new RaftError("ERR_INVALID_COMMAND", message);
}
