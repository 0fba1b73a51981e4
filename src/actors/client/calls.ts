import { encodeRange } from "../../machine/codec.ts";
import type { PeerId } from "../../raft/message.ts";
import {
  type GivenQueryOptions,
  invalidFreshness,
  invalidRoute,
  type Proposed,
  type ProposeOptions,
} from "./call-options.ts";
import type { Proposer } from "./proposer.ts";
import type { Restarts } from "./restarts.ts";
import { Session } from "./session.ts";
import type { SessionOptions } from "./session-options.ts";
import { type CallResult, PLAIN } from "./waiting-call.ts";

/** What the calls of an app need. */
export interface CallsOptions {
  readonly proposer: Proposer;
  readonly maxCommandBytes: number;
  /** The wait for an answer before a session sends a command again, in milliseconds. */
  readonly retryMs: number;
  /** See `SessionHost.restarts`. */
  readonly restarts?: Restarts;
  /** @throws RaftError `ERR_UNKNOWN_PEER` if there is no such peer. */
  readonly checkPeer: (id: PeerId) => void;
}

/** The calls of an app to a replicated state machine, wherever its replicas are. */
export class Calls {
  readonly #options: CallsOptions;

  constructor(options: CallsOptions) {
    this.#options = options;
  }

  /**
   * Not an async function: that would add two promises to every command.
   * @param to the only peer that the command may be sent to. Undefined: the leader.
   */
  propose(command: unknown, options?: ProposeOptions, to?: PeerId): Promise<Proposed> {
    try {
      const data = encodeRange(command, "command", this.#options.maxCommandBytes);
      if (options === undefined && to === undefined) return this.#options.proposer.submit(data, PLAIN);
      const { signal, timeoutMs = PLAIN.timeoutMs, onAppended, client } = options ?? {};
      const route = { to, via: undefined, client };
      return this.#options.proposer.submit(data, { ...PLAIN, onAppended, route, timeoutMs, signal });
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** @param to the only peer that may be asked. Undefined: any. */
  async query(query: unknown, options: GivenQueryOptions, to?: PeerId): Promise<CallResult> {
    const { proposer, maxCommandBytes, checkPeer } = this.#options;
    const invalid = invalidFreshness(options) ?? invalidRoute(options);
    if (invalid !== undefined) throw invalid;
    for (const id of options.via ?? []) checkPeer(id);
    const data = encodeRange(query, "query", maxCommandBytes);
    const { signal, timeoutMs = PLAIN.timeoutMs, consistency = "linearizable", client, minIndex = 0 } = options;
    const route = { to, via: options.via && new Set(options.via), client };
    return proposer.submit(data, { ...PLAIN, kind: consistency, minIndex, route, timeoutMs, signal });
  }

  session(options: SessionOptions): Session {
    const { proposer, maxCommandBytes, retryMs, restarts, checkPeer } = this.#options;
    const invalid = invalidRoute(options);
    if (invalid !== undefined) throw invalid;
    for (const id of options.via ?? []) checkPeer(id);
    const query = (asked: unknown, callOptions: GivenQueryOptions) => this.query(asked, callOptions);
    const trouble = () => proposer.trouble("propose");
    const defaultTimeoutMs = PLAIN.timeoutMs;
    return new Session({ proposer, maxCommandBytes, retryMs, defaultTimeoutMs, restarts, trouble, query }, options);
  }
}
