import type { AnswerOf, CommandOf, QueryOf, ResultOf } from "../machine/state-machine.ts";
import type { AlarmOptions } from "./alarm.ts";
import type { Proposed, ProposeOptions, QueryOptions, WaitOptions, WatchOptions } from "./call-options.ts";
import type { Session } from "./session.ts";
import type { SessionOptions } from "./session-options.ts";

// Each call has two signatures. TypeScript infers a type argument from the variable that gets the result, so the first is
// constrained: it can narrow the machine's type, but not replace it. The second takes any explicit type argument.
//
// They are methods, whose parameters are compared in both directions, so a typed cluster is also an untyped one.

/** The calls of a cluster, a host or a peer, typed by a state machine. */
export interface TypedCalls<Machine> {
  /** See `Supervisor.propose`. */
  propose<Result extends ResultOf<Machine> = ResultOf<Machine>>(
    command: CommandOf<Machine>,
    options?: ProposeOptions,
  ): Promise<Proposed<Result>>;
  /** The same, with a result of a type that the caller asserts. */
  propose<Result>(command: CommandOf<Machine>, options?: ProposeOptions): Promise<Proposed<Result>>;
  /** See `Supervisor.query`. */
  query<Answer extends AnswerOf<Machine> = AnswerOf<Machine>>(
    query: QueryOf<Machine>,
    options?: QueryOptions,
  ): Promise<Answer>;
  /** The same, with an answer of a type that the caller asserts. */
  query<Answer>(query: QueryOf<Machine>, options?: QueryOptions): Promise<Answer>;
  /** See `Supervisor.session`. */
  session(options?: SessionOptions): SessionOf<Machine>;
}

/** The calls of a cluster or a host that follow a query, typed by a state machine. */
export interface TypedWatches<Machine> {
  /** See `Supervisor.watch`. */
  watch<Answer extends AnswerOf<Machine> = AnswerOf<Machine>>(
    query: QueryOf<Machine>,
    options?: WatchOptions,
  ): AsyncGenerator<Answer, void, undefined>;
  /** The same, with answers of a type that the caller asserts. */
  watch<Answer>(query: QueryOf<Machine>, options?: WatchOptions): AsyncGenerator<Answer, void, undefined>;
  /** See `Supervisor.alarm`. */
  alarm(query: QueryOf<Machine>, command: CommandOf<Machine>, options?: AlarmOptions<ResultOf<Machine>>): Promise<void>;
}

/** A session whose commands, queries and results are typed by a state machine. */
export interface SessionOf<Machine> extends Session {
  propose<Result extends ResultOf<Machine> = ResultOf<Machine>>(
    command: CommandOf<Machine>,
    options?: Omit<WaitOptions, "client">,
  ): Promise<Proposed<Result>>;
  propose<Result>(command: CommandOf<Machine>, options?: Omit<WaitOptions, "client">): Promise<Proposed<Result>>;
  query<Answer extends AnswerOf<Machine> = AnswerOf<Machine>>(
    query: QueryOf<Machine>,
    options?: Omit<QueryOptions, "client">,
  ): Promise<Answer>;
  query<Answer>(query: QueryOf<Machine>, options?: Omit<QueryOptions, "client">): Promise<Answer>;
  read<Answer extends AnswerOf<Machine> = AnswerOf<Machine>>(
    query: QueryOf<Machine>,
    options?: Omit<QueryOptions, "client">,
  ): Promise<{ readonly answer: Answer; readonly index: number }>;
  read<Answer>(
    query: QueryOf<Machine>,
    options?: Omit<QueryOptions, "client">,
  ): Promise<{ readonly answer: Answer; readonly index: number }>;
}
