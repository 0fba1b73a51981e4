import { snapshotOf } from "../service.ts";
import type {
  AppendEntriesReply,
  InstallSnapshotReply,
  LabEntry,
  RpcArgs,
  RpcMethod,
  RpcReplies,
} from "../solution.ts";
import { Unreached } from "./unreached.ts";

const HEARTBEAT_MS = 50;
const MAX_HEARTBEATS = 100;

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
  call<Method extends RpcMethod>(from: number, method: Method, args: RpcArgs[Method]): Promise<RpcReplies[Method]>;
  within(ms: number, condition: () => boolean): Promise<boolean>;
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

  append({ after = 0, through = this.log.length, commit = 0 }: Range = {}): Promise<AppendEntriesReply> {
    this.#committed(commit);
    return this.#stage.call(this.#id, "appendEntries", {
      term: this.term,
      leaderId: this.#id,
      prevLogIndex: after,
      prevLogTerm: this.log[after - 1]?.term ?? 0,
      entries: this.log.slice(after, through),
      leaderCommit: commit,
    });
  }

  /** An `append` that the peer must accept for the script to go on. */
  async store(range?: Range): Promise<void> {
    if (!(await this.append(range)).success) throw new Unreached(`rejected a request of term ${this.term}`);
  }

  /** Whether the peer has this leader's entry, as the consistency check of a heartbeat shows. */
  async finds(index: number): Promise<boolean> {
    const { success, term } = await this.append({ after: index, through: index });
    if (term > this.term) throw new Unreached(`left term ${this.term}`);
    return success;
  }

  /** Sends heartbeats that commit an entry which the peer has, until it is applied. */
  async commit(index: number): Promise<void> {
    for (let sent = 0; sent < MAX_HEARTBEATS; sent++) {
      await this.store({ after: index, through: index, commit: index });
      if (await this.#stage.within(HEARTBEAT_MS, () => this.#stage.applied >= index)) return;
    }
    throw new Unreached(`did not apply entry ${index}`);
  }

  install(index: number): Promise<InstallSnapshotReply> {
    this.#committed(index);
    return this.#stage.call(this.#id, "installSnapshot", {
      term: this.term,
      leaderId: this.#id,
      lastIncludedIndex: index,
      lastIncludedTerm: this.log[index - 1]?.term ?? 0,
      data: snapshotOf(this.log.slice(0, index).map(({ command }) => command)),
    });
  }

  #committed(index: number): void {
    if (index > this.#stage.committed.length) this.#stage.committed = this.log.slice(0, index);
  }
}
