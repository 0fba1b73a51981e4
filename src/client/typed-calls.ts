import type { WithRefs } from "../base/peer-ref.ts";
import type { Inputs, LastOutput, OutputFor, Overloaded, OverloadsOf } from "../machine/overloads.ts";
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
  // A call that gives one type argument skips the signatures that need two. Each method has two signatures, since
  // TypeScript otherwise refuses a mock that is not generic. An input of type `any` gets the last overload's output.
  exact<Given, T extends LastOutput<List>>(
    input: 0 extends 1 & Given ? Given : never,
    options?: Options,
  ): Returned<T>[K];
  exact<_, T extends Output>(input: Input, options?: Options): Returned<T>[K];
  // For a union of inputs that no single overload accepts.
  overloaded<Given extends Inputs<List>, T extends OutputFor<List, Given, Output>>(
    input: Overloaded<List, Given>,
    options?: Options,
  ): Returned<T>[K];
  overloaded<T extends Output = Output>(input: Input, options?: Options): Returned<T>[K];
}

/** One signature for each overload, so that TypeScript chooses among them as it does in a direct call. */
type EachOverload<K extends Kind, Options, List, Left = List> = Left extends [[infer In, infer Out], ...infer Rest]
  ? Signatures<K, In, Out, Options, List>["exact"] & EachOverload<K, Options, List, Rest>
  : unknown;

/**
 * A machine without overloads gets only the plain signatures: with a third, TypeScript would not infer the parameters
 * of a mock. They are outside the condition, so that they can be called while the machine is still a type parameter.
 */
type Call<K extends Kind, Input, Output, Options, List> = ([List] extends [[]]
  ? unknown
  : EachOverload<K, Options, List> & Signatures<K, Input, Output, Options, List>["overloaded"]) &
  Signatures<K, Input, Output, Options>["plain"];

type CommandCall<M, Options> = Call<"propose", CommandOf<M>, ResultOf<M>, Options, OverloadsOf<M, "apply">>;
type QueryCall<M, K extends Kind, Options> = Call<K, QueryOf<M>, AnswerOf<M>, Options, OverloadsOf<M, "query">>;

/** The calls of a cluster, a host or a peer, typed by a state machine. */
export interface TypedCalls<Machine> {
  /** See `Supervisor.propose`. The result has the type that `apply` returns for the command, or the type argument. */
  propose: CommandCall<Machine, ProposeOptions>;
  /** See `Supervisor.query`. The answer has the type that the machine returns for the query, or the type argument. */
  query: QueryCall<Machine, "query", WithRefs<QueryOptions>>;
  /** See `Supervisor.session`. */
  session(options?: WithRefs<SessionOptions>): SessionOf<Machine>;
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
  query: QueryCall<Machine, "query", WithRefs<Omit<QueryOptions, "client">>>;
  read: QueryCall<Machine, "read", WithRefs<Omit<QueryOptions, "client">>>;
}
