import type { Inputs, OutputFor, Overloaded, OverloadsOf } from "../machine/overloads.ts";
import type { AnswerOf, CommandOf, QueryOf, ResultOf } from "../machine/state-machine.ts";
import type { AlarmOptions } from "./alarm.ts";
import type { Proposed, ProposeOptions, QueryOptions, WaitOptions, WatchOptions } from "./call-options.ts";
import type { Session } from "./session.ts";
import type { SessionOptions } from "./session-options.ts";

/** What each kind of call returns for an output of the state machine. */
interface Returned<Output> {
  propose: Promise<Proposed<Output>>;
  query: Promise<Output>;
  read: Promise<{ readonly answer: Output; readonly index: number }>;
  watch: AsyncGenerator<Output, void, undefined>;
}

type Kind = keyof Returned<unknown>;

/** These are methods, whose parameters are compared in both directions, so a typed cluster is also an untyped one. */
interface Signatures<K extends Kind, Input, Output, Options, List = []> {
  // TypeScript infers `T` from the variable that gets the result, so the first signature is constrained: it can narrow
  // the machine's type, but not replace it. The second takes any explicit type argument.
  plain<T extends Output = Output>(input: Input, options?: Options): Returned<T>[K];
  plain<T>(input: Input, options?: Options): Returned<T>[K];
  // The first signature needs two type arguments, so a call that gives one skips it. The second is repeated from
  // `plain`, since TypeScript accepts a mock that is not generic only for a method with several signatures.
  overloaded<Given extends Inputs<List>, T extends OutputFor<List, Given, Output>>(
    input: Overloaded<List, Given>,
    options?: Options,
  ): Returned<T>[K];
  overloaded<T extends Output = Output>(input: Input, options?: Options): Returned<T>[K];
}

/**
 * A machine without overloads gets only the plain signatures: with a third, TypeScript would not infer the parameters
 * of a mock. They are outside the condition, so that they can be called while the machine is still a type parameter.
 */
type Call<K extends Kind, Input, Output, Options, List> = ([List] extends [[]]
  ? unknown
  : Signatures<K, Input, Output, Options, List>["overloaded"]) &
  Signatures<K, Input, Output, Options>["plain"];

type CommandCall<M, Options> = Call<"propose", CommandOf<M>, ResultOf<M>, Options, OverloadsOf<M, "apply">>;
type QueryCall<M, K extends Kind, Options> = Call<K, QueryOf<M>, AnswerOf<M>, Options, OverloadsOf<M, "query">>;

/** The calls of a cluster, a host or a peer, typed by a state machine. */
export interface TypedCalls<Machine> {
  /** See `Supervisor.propose`. The result has the type that `apply` returns for the command, or the type argument. */
  propose: CommandCall<Machine, ProposeOptions>;
  /** See `Supervisor.query`. The answer has the type that the machine returns for the query, or the type argument. */
  query: QueryCall<Machine, "query", QueryOptions>;
  /** See `Supervisor.session`. */
  session(options?: SessionOptions): SessionOf<Machine>;
}

/** The calls of a cluster or a host that follow a query, typed by a state machine. */
export interface TypedWatches<Machine> {
  /** See `Supervisor.watch`. The answers are typed like those of {@link TypedCalls.query}. */
  watch: QueryCall<Machine, "watch", WatchOptions>;
  /** See `Supervisor.alarm`. The overload of `apply` that accepts the command decides what `hasMore` receives. */
  alarm<Command extends CommandOf<Machine>>(
    query: QueryOf<Machine>,
    command: [Command] extends [unknown] ? CommandOf<Machine> : Command,
    options?: AlarmOptions<OutputFor<OverloadsOf<Machine, "apply">, Command, ResultOf<Machine>>>,
  ): Promise<void>;
}

/** A session whose commands, queries and results are typed by a state machine. */
export interface SessionOf<Machine> extends Session {
  propose: CommandCall<Machine, Omit<WaitOptions, "client">>;
  query: QueryCall<Machine, "query", Omit<QueryOptions, "client">>;
  read: QueryCall<Machine, "read", Omit<QueryOptions, "client">>;
}
