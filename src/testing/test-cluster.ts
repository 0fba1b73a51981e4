import type { SessionOf, Supervisor } from "../actors/supervisor.ts";
import type { Proposed, ProposeOptions, QueryOptions } from "../client/call-options.ts";
import type { SessionOptions } from "../client/session-options.ts";
import type { AnswerOf, AnyStateMachine, CommandOf, QueryOf, ResultOf } from "../machine/state-machine.ts";
import type { PeerId } from "../raft/message.ts";
import type { Began, LabHelpers } from "./lab-helpers.ts";

/**
 * What the clusters of `simulateCluster` and `spawnCluster` have in common. A test that uses only this runs on both.
 * @typeParam Machine the state machine, whose types the commands, queries and results get. Default: any values.
 */
export interface TestCluster<Machine extends AnyStateMachine = AnyStateMachine>
  extends LabHelpers,
    AsyncDisposable,
    Pick<Supervisor, "cluster" | "peers" | "peer" | "leader" | "faults" | "counters" | "events" | "metrics"> {
  /** See `Supervisor.propose`. */
  propose<Result = ResultOf<Machine>>(command: CommandOf<Machine>, options?: ProposeOptions): Promise<Proposed<Result>>;
  /** See `Supervisor.query`. */
  query<Answer = AnswerOf<Machine>>(query: QueryOf<Machine>, options?: QueryOptions): Promise<Answer>;
  /** See `Supervisor.session`. */
  session(options?: SessionOptions): SessionOf<Machine>;
  /** See {@link LabHelpers.one}. */
  one(command: CommandOf<Machine>, expectedPeers: number, options?: { readonly retry?: boolean }): Promise<number>;
  /** See {@link LabHelpers.begin}. */
  begin(id: PeerId, command: CommandOf<Machine>): Promise<Began | undefined>;
}
