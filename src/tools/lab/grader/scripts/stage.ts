import { inspectShort } from "../../../testing/inspect-short.ts";
import type {
  AppendEntriesArgs,
  LabEntry,
  RequestVoteArgs,
  RpcArgs,
  RpcMethod,
  RpcReplies,
} from "../../../testing/lab-solution.ts";
import type { LabEvent, Reply, Request } from "../events.ts";
import { Failure } from "../failure.ts";
import { COMMANDS, LOG_MATCHING } from "../monitor.ts";
import type { Sandbox } from "../sandbox.ts";
import { extraFields, REQUESTS } from "../shapes.ts";
import { DUTIES, PATIENCE_MS } from "./duties.ts";
import { Leader } from "./leader.ts";
import { Unreached } from "./unreached.ts";

/** The real peer. The script plays all others. */
const PEER = 0;
/** How long a lost request takes to fail. */
const LOSS_MS = 50;
/** The pause before a played peer goes on, in the first attempt. */
const PAUSE_MS = 50;
/** The commands of a script are the numbers after this one. */
const COMMAND_BASE = 100;

const LAST_INCLUDED = "§7, Figure 13: a snapshot states the index and the term of the last entry that it replaces";

/** A check of one rule. It sends only what correct peers could have sent, and fails only if the rule or a duty is broken. */
export interface Script {
  readonly name: string;
  readonly title: string;
  readonly rule: string;
  /** Default: 3. */
  readonly peers?: number;
  /** How many cases it plays in turn, each with the time of a whole script. Default: 1. */
  readonly cases?: number;
  play(s: Stage): Promise<void>;
}

/** What a played peer replies. Undefined loses the request. */
export type Answer = (request: Request) => Reply | Promise<Reply | undefined> | undefined;

/** The reply of a peer that grants or accepts the request. */
export function agree({ method, args: { term } }: Request): Reply {
  if (method === "installSnapshot") return { term };
  return method === "requestVote" ? { term, voteGranted: true } : { term, success: true };
}

/** The last index that an acknowledgement of the request vouches for. NaN for a request for a vote. */
export function lastIndexOf({ method, args }: Request): number {
  if (method === "requestVote") return Number.NaN;
  return method === "appendEntries" ? args.prevLogIndex + args.entries.length : args.lastIncludedIndex;
}

/** Followers that get no entry after `index`. */
export function through(index: number): Answer {
  return (request) => (lastIndexOf(request) <= index ? agree(request) : undefined);
}

/** One real peer, and the means to play the others. Throughout, the peer may commit only what is in `committed`. */
export class Stage {
  /** Answers the peer's requests. It never rejects entries in the peer's term: a solution may need more fields then. */
  answer: Answer = () => undefined;
  /** The entries that are committed, or that the script's replies may commit, from index 1. */
  committed: readonly LabEntry[] = [];
  /** Explains a wrong commit or a neglected duty in this situation. */
  hint = "";
  /** The rule that is being checked. */
  rule: string;
  /** A sentence that ends every failure, about what the peer has been through. */
  history = "";
  /** The longest time that a handler of the peer has taken. */
  slowestReplyMs = 0;
  readonly #sandbox: Sandbox;
  readonly #held: (() => void)[] = [];
  /** The last index that has reached each played peer since the last `elect`. */
  readonly #delivered = new Map<number, number>();
  #voteRequest: RequestVoteArgs | undefined;
  #lastTerm = 0;
  #commands = 0;
  /** The first command that the peer was offered in the latest term that had any. */
  #firstOffer = { term: -1, command: 0 };
  /** A field of its own with which it has asked for votes, as in Pre-Vote. The played peers do not know its meaning. */
  #extraField: string | undefined;
  #wake = () => {};

  constructor(sandbox: Sandbox, rule: string) {
    this.#sandbox = sandbox;
    this.rule = rule;
    const { onEvent } = sandbox;
    sandbox.onEvent = (event) => {
      onEvent(event);
      this.#check(event);
      this.#wake();
    };
    sandbox.transport = (request) => this.#carry(request);
    sandbox.start(PEER);
  }

  get now(): number {
    return this.#sandbox.now;
  }

  /** The latest term in which the peer has asked for a vote since it started, or 0. */
  get lastCampaign(): number {
    return this.#voteRequest?.term ?? 0;
  }

  get term(): number {
    return this.#sandbox.stateOf(PEER).term;
  }

  get isLeader(): boolean {
    return this.#sandbox.stateOf(PEER).isLeader;
  }

  /** The last index that the peer's service has. */
  get applied(): number {
    return this.#sandbox.appliedBy(PEER).length;
  }

  get hasSavedSnapshot(): boolean {
    return this.savedSnapshotBytes > 0;
  }

  /** Grows with the snapshot's last index. */
  get savedSnapshotBytes(): number {
    return this.#sandbox.savedBy(PEER)?.snapshot?.length ?? 0;
  }

  /** How many replies wait for `release`. */
  get held(): number {
    return this.#held.length;
  }

  /** Fails the script if the rule is broken. `did` continues "Peer 0 ". */
  forbid(isBroken: boolean, did: string, rule = this.rule): void {
    if (isBroken) throw this.#failure(did, rule);
  }

  /** Fails the script, since the peer has had ample time for a duty. It is excused if it may be waiting for a reply. */
  neglected(duty: string, did: string, hint = ""): never {
    if (this.held > 0) throw new Unreached(`${did} while a reply was delayed`);
    if (this.#extraField !== undefined && (duty === DUTIES.win || duty === DUTIES.campaign)) {
      throw new Unreached(
        `asked for votes with the field \`${this.#extraField}\`, as in Pre-Vote, and was not elected`,
      );
    }
    throw this.#failure(`${did} in ${PATIENCE_MS / 1000} seconds. ${hint}`, duty);
  }

  note(text: string): void {
    this.#sandbox.note(text);
  }

  /** Waits until the condition holds, at most `ms`. @returns whether it does. */
  async within(ms: number, condition: () => boolean): Promise<boolean> {
    let isLate = false;
    const cancel = this.#sandbox.after(ms, () => {
      isLate = true;
      this.#wake();
    });
    while (!condition() && !isLate) await new Promise<void>((resolve) => (this.#wake = resolve));
    cancel();
    return condition();
  }

  /** Waits for the peer to do what the script needs, but no rule demands. */
  async reach(what: string, condition: () => boolean): Promise<void> {
    if (!(await this.within(PATIENCE_MS, condition))) throw new Unreached(`did not ${what}`);
  }

  /** Waits for the peer to do what it must for as long as it leads. It may step down, if it misses its followers. */
  async requireOfLeader(duty: string, what: string, condition: () => boolean): Promise<void> {
    const { term } = this;
    const leads = () => this.isLeader && this.term === term;
    await this.within(PATIENCE_MS, () => condition() || !leads());
    if (condition()) return;
    if (!leads()) throw new Unreached(`stepped down, and did not ${what}`);
    this.neglected(duty, `led, but did not ${what}`, this.hint);
  }

  /** A short wait. It shrinks with each attempt, which leaves the peer less time to spoil the script. */
  pause(): Promise<void> {
    return this.settle(Math.ceil(PAUSE_MS / (1 + this.#sandbox.attempt)));
  }

  /** Lets time pass. The default is enough for a peer that applies late. */
  settle(ms = 1000): Promise<void> {
    return this.#sandbox.sleep(ms);
  }

  /** A term that nobody has used. The gap leaves room for the peer's own elections. */
  laterTerm(gap = 10): number {
    this.#lastTerm = Math.max(this.#lastTerm, this.term) + gap;
    return this.#lastTerm;
  }

  /** A played leader, by default of a later term. It has `log`, and then `adds` entries of its own. */
  leader(id: number, { term = this.laterTerm(), log = [] as readonly LabEntry[], adds = 0 } = {}): Leader {
    const own = Array.from({ length: adds }, (_, at) => ({
      index: log.length + at + 1,
      term,
      command: this.#command(),
    }));
    return new Leader(this, id, term, [...log, ...own]);
  }

  /** Sends a played peer's request, to the peer or to a `realFollower`. */
  async call<Method extends RpcMethod>(from: number, method: Method, args: RpcArgs[Method], to = PEER) {
    const isStale = args.term < this.term;
    const reply = await this.#send(from, to, method, args, PATIENCE_MS);
    if (reply === undefined && isStale) throw new Unreached("did not reply to a request of an earlier term");
    return reply ?? this.neglected(DUTIES.reply, `did not reply to ${method}`);
  }

  /** Sends a played leader's request, and does not wait for the reply. */
  post(args: AppendEntriesArgs): void {
    void this.#sandbox.call(args.leaderId, PEER, "appendEntries", args);
  }

  /** Asks once for a vote, for a candidate with this log. A peer that disregards a candidate (§6) need not reply. */
  requestVote(candidateId: number, term: number, log: readonly LabEntry[] = []) {
    const args = { term, candidateId, lastLogIndex: log.length, lastLogTerm: log.at(-1)?.term ?? 0 };
    return this.#send(candidateId, PEER, "requestVote", args, 1000);
  }

  /** Whether the peer grants a `requestVote`. */
  async ask(candidateId: number, term: number, log: readonly LabEntry[] = []): Promise<boolean> {
    return (await this.requestVote(candidateId, term, log))?.voteGranted ?? false;
  }

  /** Asks until the peer votes or campaigns, since it may refuse everyone for a while after it has heard a leader. */
  async votesFor(candidateId: number, term: number, log: readonly LabEntry[] = []): Promise<boolean> {
    const last = Math.max(term, this.term);
    const deadline = this.#sandbox.now + PATIENCE_MS / 4;
    while (this.term <= last && this.#sandbox.now < deadline) {
      if (await this.ask(candidateId, term, log)) return true;
      await this.pause();
    }
    return false;
  }

  /**
   * Gets a vote that is due, in a new term. No leader is heard meanwhile, so even a sticky peer (§6) must grant it.
   * @param hint says why `log` is up to date.
   * @returns the term.
   */
  async getVote(candidateId: number, log: readonly LabEntry[] = [], hint = ""): Promise<number> {
    for (const end = this.now + PATIENCE_MS; this.now < end;) {
      const term = this.laterTerm();
      if (await this.votesFor(candidateId, term, log)) return term;
    }
    this.neglected(DUTIES.vote, "heard from no leader, but granted no vote to a candidate of a later term", hint);
  }

  /** Waits for the peer's next election. @returns its request. */
  async candidacy(): Promise<RequestVoteArgs> {
    const before = this.term;
    await this.within(PATIENCE_MS, () => this.lastCampaign > before);
    const request = this.#voteRequest;
    if (request === undefined || request.term <= before) {
      this.neglected(DUTIES.campaign, "heard from no leader, but asked nobody for a vote of a new term");
    }
    await this.reach("enter the term of its election", () => this.term >= request.term);
    return request;
  }

  /** The voters, by default all, elect the peer, and then answer with `follow`. The rest answer with `others`. @returns its term. */
  async elect(voters?: readonly number[], follow: Answer = agree, others?: Answer): Promise<number> {
    this.#delivered.clear();
    const { lastCampaign } = this;
    this.answer = (request) => {
      if (voters?.includes(request.to) === false) return others?.(request);
      return request.method === "requestVote" ? agree(request) : follow(request);
    };
    if (await this.within(PATIENCE_MS, () => this.isLeader)) return this.term;
    if (this.lastCampaign === lastCampaign) await this.candidacy();
    this.neglected(DUTIES.win, "was offered the votes of a majority, but did not become leader");
  }

  /** The played peers move on to a later term, and say so in their replies. @returns that term, once the peer has it. */
  async deposeByReply(): Promise<number> {
    const term = this.laterTerm(100);
    this.answer = ({ method }) => (method === "requestVote" ? { term, voteGranted: false } : { term, success: false });
    await this.reach("adopt the term of a reply", () => this.term >= term);
    this.answer = () => undefined;
    return term;
  }

  /** Waits until the peer, as leader, has applied an entry that a majority acknowledges. */
  commitment(index: number): Promise<void> {
    const what = `apply entry ${index} with a majority that acknowledged every request`;
    return this.requireOfLeader(DUTIES.commit, what, () => this.applied >= index);
  }

  /** Answers with a new instance of the solution, since only that can reject entries in the way that the peer expects. */
  realFollower(id: number): Answer {
    this.#sandbox.start(id);
    return (request) => this.#sandbox.deliver(request);
  }

  /** Stops a `realFollower`, if it runs. */
  stop(id: number): void {
    this.#sandbox.crash(id);
  }

  /** The last index that the service of a `realFollower` has. */
  appliedBy(id: number): number {
    return this.#sandbox.appliedBy(id).length;
  }

  /** Waits until the peer has sent the entry to a played follower, which got it. */
  delivery(to: number, index: number): Promise<void> {
    const isDelivered = () => (this.#delivered.get(to) ?? 0) >= index;
    return this.requireOfLeader(DUTIES.replicate, `send entry ${index} to peer ${to}`, isDelivered);
  }

  /** Delays a reply until `release`. */
  hold(reply: Reply): Promise<Reply> {
    return new Promise((resolve) => this.#held.push(() => resolve(reply)));
  }

  release(): void {
    if (this.held > 0) this.#sandbox.note("the delayed replies arrive");
    for (const send of this.#held.splice(0)) send();
  }

  /** Offers the peer a new command. @returns the entry, if it accepts. */
  tryStart(): LabEntry | undefined {
    const command = this.#command();
    const { term } = this;
    if (term > this.#firstOffer.term) this.#firstOffer = { term, command };
    const place = this.#sandbox.propose(PEER, command);
    return place && { ...place, command };
  }

  start(): LabEntry {
    const entry = this.tryStart();
    if (entry !== undefined) return entry;
    this.forbid(this.isLeader, "says that it leads, but start() returned undefined.", DUTIES.replicate);
    throw new Unreached("stepped down before it got a command");
  }

  /** The service takes a snapshot of all that it has. */
  async snapshot(): Promise<void> {
    this.#sandbox.snapshot(PEER, this.applied);
    await this.pause();
  }

  /** The peer crashes at once. Its modules are loaded afresh, so only what it has saved survives. */
  async restart(): Promise<void> {
    this.#sandbox.crash(PEER);
    await this.#sandbox.reload();
    this.#voteRequest = undefined;
    this.#sandbox.start(PEER);
  }

  #command(): number {
    return COMMAND_BASE + ++this.#commands;
  }

  #failure(did: string, rule: string): Failure {
    return new Failure(`Peer ${PEER} ${did.trim()} ${this.history}`.trim(), { rule, peer: PEER });
  }

  /** @returns the reply, or undefined if there is none within `ms`. */
  async #send<Method extends RpcMethod>(from: number, to: number, method: Method, args: RpcArgs[Method], ms: number) {
    const { now } = this;
    let reply = undefined as RpcReplies[Method] | undefined;
    void this.#sandbox.call(from, to, method, args).then((result) => {
      reply = result;
      this.slowestReplyMs = Math.max(this.slowestReplyMs, this.now - now);
      this.#wake();
    });
    await this.within(ms, () => reply !== undefined);
    return reply;
  }

  async #carry(request: Request): Promise<Reply | undefined> {
    if (request.from !== PEER) return this.settle(LOSS_MS).then(() => undefined);
    if (request.to === PEER) return this.settle(1).then(() => this.#sandbox.deliver(request));
    if (request.method === "requestVote" && request.args.term > this.lastCampaign) this.#voteRequest = request.args;
    if (request.method === "requestVote") this.#extraField ??= extraFields(request.args, REQUESTS.requestVote)[0];
    const reply = this.answer(request);
    if (reply !== undefined && lastIndexOf(request) > (this.#delivered.get(request.to) ?? 0)) {
      this.#delivered.set(request.to, lastIndexOf(request));
    }
    await this.settle(reply === undefined ? LOSS_MS : 1);
    return reply;
  }

  #check(event: LabEvent): void {
    const { committed, hint } = this;
    if (event.kind === "apply" && event.peer === PEER) {
      const { index, command, isSnapshot } = event;
      const right = committed[index - 1]?.command;
      this.forbid(right === undefined, `applied index ${index}, which is not committed. ${hint}`);
      const did = `applied ${inspectShort(command)} at index ${index}, where ${right} is committed. ${hint}`;
      this.forbid(!isSnapshot && command !== right, did);
    } else if (event.kind === "request" && event.from === PEER && event.method === "installSnapshot") {
      const { lastIncludedIndex: index, lastIncludedTerm: term } = event.args;
      const did = `sent a snapshot that ends with entry ${index} of term ${term}, but no such entry is committed.`;
      this.forbid(index > 0 && committed[index - 1]?.term !== term, did, LAST_INCLUDED);
    } else if (event.kind === "request" && event.from === PEER && event.method === "appendEntries") {
      const { leaderCommit, entries, prevLogIndex, prevLogTerm } = event.args;
      const own = this.#ownEntryIn(event.args);
      const created = `has an entry of its own at index ${own}, such as a leader's no-op. Only start() may create entries.`;
      this.forbid(own !== undefined, created, COMMANDS);
      this.forbid(leaderCommit > committed.length, `sent leaderCommit ${leaderCommit}, which is too high. ${hint}`);
      for (const { index, term } of [{ index: prevLogIndex, term: prevLogTerm }, ...entries]) {
        const right = committed[index - 1]?.term ?? term;
        this.forbid(
          term !== right,
          `told a follower that entry ${index} has term ${term}, but it was created in term ${right}.`,
          LOG_MATCHING,
        );
      }
    }
  }

  /** The index of an entry of the leader's term that no call of `start()` can have created, if the request shows one. */
  #ownEntryIn({ term, prevLogIndex, prevLogTerm, entries }: AppendEntriesArgs): number | undefined {
    const isIssued = (command: unknown) =>
      typeof command === "number" && command > COMMAND_BASE && command <= COMMAND_BASE + this.#commands;
    const sent = entries.find((entry) => entry.term === term && entry.index > 0 && !isIssued(entry.command));
    if (sent !== undefined) return sent.index;
    // The played followers accept any previous entry, so the leader may never send it.
    const campaign = this.#voteRequest;
    if (prevLogTerm !== term || campaign?.term !== term || prevLogIndex <= campaign.lastLogIndex) return undefined;
    const [next] = entries;
    const precedesFirst = next?.index === prevLogIndex + 1 && next.command === this.#firstOffer.command;
    return this.#firstOffer.term < term || precedesFirst ? prevLogIndex : undefined;
  }
}
