import type { QueryOptions } from "../../actors/client/call-options.ts";
import type { Caller, CallerOptions } from "../../actors/client/caller.ts";
import { RaftError } from "../../raft/errors.ts";
import type { Description } from "./object-machine.ts";
import { receive, send, Thrown } from "./sent.ts";

/** The options of a call of a method. */
export type ObjectCallOptions = CallerOptions;

/** The options of a call of a method that is listed in `reads`. */
export type ObjectReadOptions = ObjectCallOptions & Pick<QueryOptions, "consistency">;

/**
 * The methods of a replicated object, to be called in the app. Those that are listed in `reads` are queries.
 * @param caller returns what a call goes through, or throws if there can be no more.
 */
export function remoteMethods(
  caller: () => Caller,
  { methods, reads }: Description,
  options: ObjectReadOptions = {},
): Record<string, (...given: unknown[]) => Promise<unknown>> {
  const call = (method: string): ((...given: unknown[]) => Promise<unknown>) => {
    if (reads.includes(method))
      return async (...given) => open(await caller().session.query(pack(method, given), options));
    // Not an async function: that would add two promises to every call.
    return (...given) =>
      new Promise((resolve, reject) => {
        const settle = (result: unknown) => {
          try {
            resolve(open(result));
          } catch (error) {
            reject(error);
          }
        };
        caller().add({ command: pack(method, given), resolve: settle, reject }, options);
      });
  };
  return Object.fromEntries(methods.map((method) => [method, call(method)]));
}

/** @throws RaftError `ERR_INVALID_COMMAND` for an argument that cannot be sent, with its path. */
function pack(method: string, given: readonly unknown[]): unknown[] {
  try {
    return [method, ...(given.some(needsSend) ? (send(given, `${method}: arguments`) as unknown[]) : given)];
  } catch (cause) {
    throw new RaftError("ERR_INVALID_COMMAND", (cause as Error).message, { cause });
  }
}

/** Whether an argument needs `send`. The codec itself encodes all others, and refuses those that cannot be sent. */
function needsSend(value: unknown): boolean {
  return typeof value === "object" || typeof value === "bigint";
}

/** @returns what the method returned. @throws what the method threw. */
export function open(sent: unknown): unknown {
  const result = receive(sent);
  if (result instanceof Thrown) throw result.error;
  return result;
}
