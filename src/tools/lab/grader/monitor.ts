import { isEqual } from "../../../base/is-equal.ts";
import { inspectShort } from "../../testing/inspect-short.ts";
import type { AppendEntriesArgs, InstallSnapshotArgs, RequestVoteArgs } from "../../testing/lab-solution.ts";
import type { Happening, Reply, Request } from "./events.ts";
import { Failure } from "./failure.ts";
import { type Entry, type Leader, LeaderLogs } from "./leader-logs.ts";
import { extraFields, REQUESTS, SHAPES } from "./shapes.ts";

const TERMS = "§5.1, Figure 2: a server's term never decreases, even in a crash, and it refuses earlier terms";
const ONE_VOTE = "§5.2, Figure 2: a server votes for at most one candidate in a term";
const MAJORITY = "§5.2: a candidate becomes the leader only with the votes of a majority";
const ELECTION_SAFETY = "§5.2, Figure 3, Election Safety: at most one leader is elected in a term";
const APPEND_ONLY = "§5.3, Figure 3, Leader Append-Only: a leader keeps its log, and adds each command at the end";
export const LOG_MATCHING = "§5.3, §7, Log Matching: an entry keeps its index and term, in every log and in a snapshot";
const CONSISTENCY = "§5.3, Figure 2: a follower accepts a request only if it has the entry before it";
const DURABILITY = "§5.3, Figure 2: a server saves entries before it acknowledges them, and removes only conflicts";
const UP_TO_DATE = "§5.4.1: a server keeps what it has acknowledged, and votes for no log that is less up to date";
const COMMIT = "§5.3, §5.4.2: a leader commits only up to an entry of its own term that a majority has";
const COMPLETENESS = "§5.4, Figure 3, Leader Completeness: the leaders of later terms have every committed entry";
export const COMMANDS = "§8, the lab: a log has only the commands that start() was given, and no leader's no-op";

const UNCOMMITTED = "is not committed: no majority has acknowledged it, or an entry after it, in that entry's own term";

type Position = Pick<Entry, "index" | "term">;
type Event<Kind> = Extract<Happening, { kind: Kind }>;

/** What a peer has promised. All of it must survive a crash. */
interface Promises {
  /** The latest term in which it has led, voted or accepted a request. */
  term: number;
  /** Its candidate, by term. */
  readonly votes: Map<number, number>;
  /** The requests for votes that it has granted. */
  readonly granted: RequestVoteArgs[];
  /** The last entry that it has acknowledged, and that no later leader can have replaced. */
  kept: Entry;
  /** The term of that acknowledgement. */
  keptSince: number;
  /** The latest term of a leader whose request has reached it. */
  heard: number;
}

/**
 * Checks Raft's rules of safety in a run in which all peers are the solution's. It sees only events, and reports a
 * mistake when it shows, usually long before data is lost. It assumes nothing about a solution's structure:
 *
 * - A request may be sent before its contents are saved, or long after it was built. So it promises nothing.
 * - A reply may be decided at any time after its request has arrived. So it is judged by the term at that arrival, and by
 *   acknowledgements of earlier terms.
 * - A refusal is always safe, and so is ignoring a snapshot, which has only committed entries.
 * - Fields of the solution's own may change a request's meaning, as in Pre-Vote. Its reply then permits, but promises
 *   nothing. The reply to any other request means what Figure 2 says, whatever else it has.
 */
export class Monitor {
  /** Names the first request whose reply could not be checked, such as "requestVote has the field `type`". */
  unchecked: string | undefined;
  readonly #peers: number;
  readonly #logs: LeaderLogs;
  readonly #promises = new Map<number, Promises>();
  /** The requests without a reply. `termAtArrival` is the receiver's. */
  readonly #calls = new Map<number, { request: Request; termAtArrival: number }>();
  /** By `candidate/term`. `last` ends the log with which it has asked most recently. */
  readonly #candidacies = new Map<string, { last: Entry; voters: Set<number> }>();
  /** The latest term that has a leader. */
  #term = 0;
  /** The last entry that is known to be committed, in `term` or before. */
  #committed: { entry: Entry; term: number };
  #deferred: Happening[] | undefined;

  constructor(peers: number) {
    this.#peers = peers;
    this.#logs = new LeaderLogs(peers);
    this.#committed = { entry: this.#logs.origin, term: 0 };
  }

  /** Runs a call of `start()`. It may send its entry before it returns it, so the event of its result is judged first. */
  duringStart<Result>(start: () => Result): Result {
    const deferred: Happening[] = [];
    this.#deferred = deferred;
    try {
      const result = start();
      this.#deferred = undefined;
      for (const event of deferred) this.observe(event);
      return result;
    } finally {
      this.#deferred = undefined;
    }
  }

  /** @throws Failure if the event breaks a rule. */
  observe(event: Happening): void {
    if (event.kind === "start") this.#onStart(event);
    else if (this.#deferred !== undefined) this.#deferred.push(event);
    else if (event.kind === "state" && event.isLeader) this.#leads(event.peer, event.term);
    else if (event.kind === "request") this.#onRequest(event);
    else if (event.kind === "arrival") this.#onArrival(event);
    else if (event.kind === "reply") this.#onReply(event);
    else if (event.kind === "apply") this.#onApply(event);
  }

  #onStart({ peer, index, term, command }: Event<"start">): void {
    const leader = this.#leads(peer, term);
    if (index !== leader.log.length) {
      const why = `its requests for votes and its commands since put the end of its log at ${leader.log.length - 1}`;
      const advice = index > leader.log.length ? ". A leader may append no entry of its own, such as a no-op" : "";
      throw broken(APPEND_ONLY, peer, `returned index ${index} from start(), but ${why}${advice}`);
    }
    this.#logs.append(leader, command);
  }

  #onRequest(request: Request): void {
    const { call, from, method, args } = request;
    this.#calls.set(call, { request, termAtArrival: 0 });
    if (method === "requestVote") this.#campaigns(from, args);
    else if (method === "appendEntries") this.#sendsEntries(this.#leads(from, args.term), args);
    else this.#sendsSnapshot(this.#leads(from, args.term), args);
  }

  #onArrival(event: Event<"arrival">): void {
    const call = this.#calls.get(event.call);
    if (call === undefined) return;
    const { to, method, args } = call.request;
    const promises = this.#promisesOf(to);
    call.termAtArrival = promises.term;
    const leader = this.#logs.leaderOf(args.term);
    if (method === "requestVote" || leader === undefined || args.term < promises.term) return;
    // The request may take effect without a reply, and even a rejection may remove entries that conflict.
    promises.heard = Math.max(promises.heard, args.term);
    promises.kept = this.#logs.lastShared(promises.kept, leader);
    const carried = method === "appendEntries" ? args.entries : leader.log.slice(0, args.lastIncludedIndex + 1);
    for (const { index } of carried) leader.log[index]?.reached.add(to);
  }

  #onReply({ call: number, reply }: Event<"reply">): void {
    const call = this.#calls.get(number);
    if (call === undefined) return;
    this.#calls.delete(number);
    const { request, termAtArrival } = call;
    const { from, to, method, args } = request;
    if (!isAccepted(request, reply)) return;
    const leader = this.#logs.leaderOf(args.term);
    if (method === "requestVote") this.#candidacies.get(`${from}/${args.term}`)?.voters.add(to);
    if (method === "appendEntries" && leader !== undefined) {
      const index =
        extraFields(reply, SHAPES[method]).length === 0
          ? args.prevLogIndex + args.entries.length
          : leader.log.findLastIndex(({ reached }) => reached.has(to));
      this.#logs.acknowledge(leader, to, index);
    }

    const [field] = extraFields(args, REQUESTS[method]);
    if (field !== undefined) {
      this.unchecked ??= `${method} has the field \`${field}\``;
      return;
    }
    if (args.term < termAtArrival) {
      throw broken(TERMS, to, `accepted ${method} of term ${args.term}, after it had been in term ${termAtArrival}`);
    }
    // A reply with a later term deposes the caller, whatever else it says.
    if (reply.term > args.term) return;
    if (method === "requestVote") this.#grants(to, from, args);
    if (method === "appendEntries" && leader !== undefined) this.#accepts(to, leader, args, reply);
  }

  /** The service checks a snapshot's contents. */
  #onApply({ peer, index, command, isSnapshot }: Event<"apply">): void {
    const created = this.#logs.at(index).filter((entry) => isSnapshot || isEqual(entry.command, command));
    const [entry, another] = created.filter(({ isCommittable }) => isCommittable);
    if (entry === undefined) {
      const did = `applied ${isSnapshot ? "a snapshot" : inspectShort(command)} at index ${index}`;
      if (created.length === 0) throw broken(COMMANDS, peer, `${did}, which nobody has proposed at that index`);
      throw broken(COMMIT, peer, `${did}, which ${UNCOMMITTED}`);
    }
    if (another === undefined) this.#noteCommitted(entry);
  }

  #campaigns(peer: number, { term, lastLogIndex, lastLogTerm }: RequestVoteArgs): void {
    const last = this.#named(peer, "its last entry", { index: lastLogIndex, term: lastLogTerm });
    const kept = this.#keptBefore(peer, term);
    if (!this.#logs.includes(last, kept)) {
      const did = `asks for votes with a log that ends at ${textOf(last)}`;
      throw broken(DURABILITY, peer, `${did}, although it has acknowledged entry ${textOf(kept)}`);
    }
    const key = `${peer}/${term}`;
    this.#candidacies.set(key, { last, voters: this.#candidacies.get(key)?.voters ?? new Set([peer]) });
  }

  #grants(peer: number, candidate: number, args: RequestVoteArgs): void {
    this.#votes(peer, args.term, candidate);
    this.#promisesOf(peer).granted.push(args);
    const last = lastOf(args);
    const kept = this.#keptBefore(peer, args.term);
    if (isUpToDate(last, kept)) return;
    const did = `voted for peer ${candidate}, whose log ends at ${textOf(last)}`;
    throw broken(UP_TO_DATE, peer, `${did}, although it has acknowledged entry ${textOf(kept)}`);
  }

  #votes(peer: number, term: number, candidate: number): void {
    const promises = this.#promisesOf(peer);
    const first = promises.votes.get(term) ?? candidate;
    if (first !== candidate) {
      throw broken(ONE_VOTE, peer, `voted for peer ${first} in term ${term}, and also for peer ${candidate}`);
    }
    promises.votes.set(term, candidate);
    promises.term = Math.max(promises.term, term);
  }

  /** The peer acts as the leader of a term. Its vote for itself binds it only from here on. */
  #leads(peer: number, term: number): Leader {
    const known = this.#logs.leaderOf(term);
    if (known?.peer === peer) return known;
    const did = `acts as the leader of term ${term}`;
    if (known !== undefined) throw broken(ELECTION_SAFETY, peer, `${did}, which peer ${known.peer} has won`);
    const candidacy = this.#candidacies.get(`${peer}/${term}`);
    if (candidacy === undefined) throw broken(MAJORITY, peer, `${did}, in which it has asked for no votes`);
    const { last, voters } = candidacy;
    if (2 * voters.size <= this.#peers) {
      throw broken(MAJORITY, peer, `${did} with ${voters.size} of ${this.#peers} votes, including its own`);
    }
    this.#votes(peer, term, peer);
    const { entry } = this.#committed;
    if (term > this.#committed.term && !this.#logs.includes(last, entry)) {
      throw broken(COMPLETENESS, peer, `${did} without entry ${textOf(entry)}, which was committed`);
    }
    this.#term = Math.max(this.#term, term);
    return this.#logs.elect(peer, term, last);
  }

  #sendsEntries(leader: Leader, { prevLogIndex, prevLogTerm, entries, leaderCommit }: AppendEntriesArgs): void {
    this.#sends(leader, "the previous entry", { index: prevLogIndex, term: prevLogTerm });
    let previous = prevLogIndex;
    for (const entry of entries) {
      if (entry.index !== previous + 1) {
        throw broken(LOG_MATCHING, leader.peer, `sent entry ${textOf(entry)} as the one after index ${previous}`);
      }
      this.#sends(leader, "an entry", entry);
      previous++;
    }
    this.#commits(leader, "leaderCommit", leaderCommit);
  }

  #sendsSnapshot(leader: Leader, { lastIncludedIndex: index, lastIncludedTerm: term }: InstallSnapshotArgs): void {
    this.#sends(leader, "the last entry of a snapshot", { index, term });
    this.#commits(leader, "a snapshot up to index", index);
  }

  #sends({ peer, term, log }: Leader, what: string, position: Position): void {
    if (log[position.index]?.term === position.term) return;
    if (position.term === term && position.index >= log.length) {
      const why = "start() has not created it. A leader may append no entry of its own, such as a no-op";
      throw broken(COMMANDS, peer, `sent ${textOf(position)} as ${what}, but ${why}`);
    }
    const did = `sent ${textOf(this.#named(peer, what, position))} as ${what}`;
    throw broken(APPEND_ONLY, peer, `${did}, which is not in the log with which it won term ${term}`);
  }

  #commits({ peer, log }: Leader, what: string, index: number): void {
    const entry = log[index];
    if (!entry?.isCommittable) throw broken(COMMIT, peer, `sent ${what} ${index}, but that entry ${UNCOMMITTED}`);
    this.#noteCommitted(entry);
  }

  #noteCommitted(entry: Entry): void {
    if (entry.index > this.#committed.entry.index) this.#committed = { entry, term: this.#term };
  }

  #accepts(peer: number, { term, log }: Leader, args: AppendEntriesArgs, reply: Reply): void {
    const previous = log[args.prevLogIndex] ?? this.#logs.origin;
    if (previous.index > 0 && !previous.reached.has(peer)) {
      throw broken(CONSISTENCY, peer, `accepted a request that follows entry ${textOf(previous)}, which it never got`);
    }
    const promises = this.#promisesOf(peer);
    promises.term = Math.max(promises.term, term);
    // In etcd's Raft, a follower answers a request that begins before its commit index with that index, and stores nothing.
    const mayBePartial =
      previous.index < this.#committed.entry.index && extraFields(reply, SHAPES.appendEntries).length > 0;
    const last = mayBePartial ? previous : (log[previous.index + args.entries.length] ?? previous);
    // A later leader may have replaced the entries while this reply was waiting.
    if (promises.heard > term || last.index <= promises.kept.index) return;
    // An acknowledgement is decided in its term, so the peer had these entries when it voted in any later one.
    const vote = promises.granted.find((args) => args.term > term && !isUpToDate(lastOf(args), last));
    if (vote !== undefined) {
      const voted = `it had voted in term ${vote.term} for a log that ends at ${textOf(lastOf(vote))}`;
      const did = `acknowledged entry ${textOf(last)} to the leader of term ${term}, although ${voted}`;
      throw broken(UP_TO_DATE, peer, `${did}. Check the term again after an await`);
    }
    promises.kept = last;
    promises.keptSince = term;
  }

  /** The entry that a peer names in a request. */
  #named(peer: number, what: string, position: Position): Entry {
    const created = this.#logs.at(position.index);
    const entry = created.find(({ term }) => term === position.term);
    if (entry !== undefined) return entry;
    const did = `sent ${textOf(position)} as ${what}`;
    if (created.length === 0) throw broken(COMMANDS, peer, `${did}, but start() has never returned that index`);
    throw broken(LOG_MATCHING, peer, `${did}, but that index has only had ${created.map(textOf).join(" and ")}`);
  }

  /** An entry that the peer must have had when it entered `term`. */
  #keptBefore(peer: number, term: number): Entry {
    const { kept, keptSince } = this.#promisesOf(peer);
    return keptSince < term ? kept : this.#logs.origin;
  }

  #promisesOf(peer: number): Promises {
    const fresh = () => ({ term: 0, votes: new Map(), granted: [], kept: this.#logs.origin, keptSince: 0, heard: 0 });
    return this.#promises.getOrInsertComputed(peer, fresh);
  }
}

function isAccepted({ method }: Request, reply: Reply): boolean {
  return method !== "installSnapshot" && Reflect.get(reply, method === "requestVote" ? "voteGranted" : "success");
}

function lastOf({ lastLogIndex, lastLogTerm }: RequestVoteArgs): Position {
  return { index: lastLogIndex, term: lastLogTerm };
}

/** §5.4.1: whether the log that ends at `one` is at least as up to date as the one that ends at `other`. */
function isUpToDate(one: Position, other: Position): boolean {
  return (one.term - other.term || one.index - other.index) >= 0;
}

function textOf({ index, term }: Position): string {
  return `${index}/t${term}`;
}

function broken(rule: string, peer: number, did: string): Failure {
  return new Failure(`Peer ${peer} ${did}.`, { rule, peer });
}
