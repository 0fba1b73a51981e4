import { invariant } from "../../base/errors/errors.ts";
import { corrupt } from "../tables/codec.ts";
import type { AnswererSpec } from "./answering.ts";
import { inspectStore } from "./inspect-store.ts";

/** Asks a question, which is not undefined. The previous one must have been answered. */
export type Ask = (question: unknown) => Promise<unknown>;

/** The result of the questions, or the problem of the store that ended them. */
export type Questioned<Result> =
  | { readonly result: Result }
  | {
      readonly problem: string;
      /** If false, the problem may be transient: the store may have changed too fast. */
      readonly wasOpened: boolean;
    };

/**
 * Asks questions about a store, which may be in use or damaged. A child process answers all of them from one read
 * transaction. Meanwhile the store's writer cannot reuse space, so `use` should not wait for anything slow.
 * @param onAlive as in `ReadingOptions`.
 * @throws what `use` throws; RaftError as `inspectStore` does.
 */
export async function questionStore<Result>(
  path: string,
  answerer: AnswererSpec,
  signal: AbortSignal,
  use: (ask: Ask) => Promise<Result>,
  onAlive?: () => void,
): Promise<Questioned<Result>> {
  let waiting: { resolve(answer: unknown): void; reject(error: unknown): void } | undefined;
  let send: ((question: unknown) => void) | undefined;
  let problem: string | undefined;
  /** The reason that no further answers will arrive. */
  let end: unknown;
  const nextAnswer = () =>
    new Promise<unknown>((resolve, reject) => {
      invariant(waiting === undefined, () => "a question is asked before the last one is answered");
      if (end !== undefined) throw end;
      waiting = { resolve, reject };
    });
  const onAnswer = (answer: unknown, ask: (question: unknown) => void) => {
    send = ask;
    waiting?.resolve(answer);
    waiting = undefined;
  };
  const reading = inspectStore(path, { depth: "ends", answerer, signal, onAnswer, onAlive })
    .then(({ problems }) => {
      problem = problems[0] ?? "the process that reads it has ended early";
      throw corrupt(problem);
    })
    .catch((error: unknown) => {
      end = error;
      waiting?.reject(error);
      waiting = undefined;
    });
  try {
    await nextAnswer();
    const result = await use((question) => {
      send?.(question);
      return nextAnswer();
    });
    return { result };
  } catch (error) {
    if (problem === undefined) throw error;
    return { problem, wasOpened: send !== undefined };
  } finally {
    send?.(undefined);
    await reading;
  }
}
