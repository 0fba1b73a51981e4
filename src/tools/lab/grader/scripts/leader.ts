import type {
  AppendEntriesReply,
  InstallSnapshotReply,
  LabEntry,
  RpcArgs,
  RpcMethod,
  RpcReplies,
} from "../../../testing/lab-solution.ts";
import { snapshotOf } from "../service.ts";
import { DUTIES, PATIENCE_MS } from "./duties.ts";
import { Unreached } from "./unreached.ts";

/** The entries of a request, by default the whole log, and its `leaderCommit`, by default 0. */
interface Range {
  readonly after?: number;
  readonly through?: number;
  readonly commit?: number;
}

/** What a leader needs of the script's stage. */
interface Stage {
  committed: readonly LabEntry[];
  readonly applied: number;
  readonly now: number;
  readonly hint: string;
  call<Method extends RpcMethod>(
    from: number,
    method: Method,
    args: RpcArgs[Method],
    to?: number,
  ): Promise<RpcReplies[Method]>;
  pause(): Promise<void>;
  neglected(duty: string, did: string, hint?: string): never;
}

/** A leader that a script plays. Its log is fixed, and its requests may arrive in any order. */
export class Leader {
  readonly term: number;
  readonly log: readonly LabEntry[];
  readonly #stage: Stage;
  readonly #id: number;

  constructor(stage: Stage, id: number, term: number, log: readonly LabEntry[]) {
    this.#stage = stage;
    this.#id = id;
    this.term = term;
    this.log = log;
  }

  /** @param to by default the peer. */
  append({ after = 0, through = this.log.length, commit = 0 }: Range = {}, to?: number): Promise<AppendEntriesReply> {
    this.#committed(commit);
    const args = {
      term: this.term,
      leaderId: this.#id,
      prevLogIndex: after,
      prevLogTerm: this.log[after - 1]?.term ?? 0,
      entries: this.log.slice(after, through),
      leaderCommit: commit,
    };
    return this.#stage.call(this.#id, "appendEntries", args, to);
  }

  /** An `append` that the peer must accept: it has the entry before the range, and has committed none after that. */
  store(range: Range = {}): Promise<void> {
    const did = `matches its leader's log at prevLogIndex ${range.after ?? 0}, but accepted no such request`;
    return this.#insist(DUTIES.accept, did, async () => this.#ofOwnTerm(await this.append(range)).success);
  }

  /** Whether the peer has this leader's entry, as the consistency check of a heartbeat shows. */
  async finds(index: number): Promise<boolean> {
    return this.#ofOwnTerm(await this.append({ after: index, through: index })).success;
  }

  /** Sends heartbeats that commit an entry which the peer has, until it is applied. */
  commit(index: number): Promise<void> {
    return this.#insist(DUTIES.apply, `accepted leaderCommit ${index}, but did not apply that entry`, async () => {
      await this.store({ after: index, through: index, commit: index });
      return this.#stage.applied >= index;
    });
  }

  /** @param to by default the peer. */
  install(index: number, to?: number): Promise<InstallSnapshotReply> {
    this.#committed(index);
    const args = {
      term: this.term,
      leaderId: this.#id,
      lastIncludedIndex: index,
      lastIncludedTerm: this.log[index - 1]?.term ?? 0,
      data: snapshotOf(this.log.slice(0, index).map(({ command }) => command)),
    };
    return this.#stage.call(this.#id, "installSnapshot", args, to);
  }

  /** Sends a snapshot whose last entry the peer lacks, until it is applied. */
  restore(index: number): Promise<void> {
    return this.#insist(DUTIES.install, `did not apply a snapshot that ends with entry ${index}`, async () => {
      this.#ofOwnTerm(await this.install(index));
      return this.#stage.applied >= index;
    });
  }

  /** Repeats a request until it has had its effect. */
  async #insist(duty: string, did: string, send: () => Promise<boolean>): Promise<void> {
    const stage = this.#stage;
    for (const end = stage.now + PATIENCE_MS; stage.now < end; await stage.pause()) if (await send()) return;
    stage.neglected(duty, did, stage.hint);
  }

  /** @throws Unreached if an election of the peer has deposed this leader. */
  #ofOwnTerm<Reply extends { readonly term: number }>(reply: Reply): Reply {
    if (reply.term > this.term) throw new Unreached(`left term ${this.term}`);
    return reply;
  }

  #committed(index: number): void {
    if (index > this.#stage.committed.length) this.#stage.committed = this.log.slice(0, index);
  }
}
