import { decodeFrame, forEachFrame, type Packet } from "../../../../actors/transport/wire.ts";
import type { ChannelReply, ChannelRequest } from "../../../../cluster/client/protocol.ts";
import type { AnyStateMachine } from "../../../../machine/state-machine.ts";
import type { Save } from "../../../../raft/effects.ts";
import type { PeerId } from "../../../../raft/message.ts";
import type { Model } from "../../linearizability/model.ts";
import type { Plan } from "../plan.ts";
import { Acknowledged } from "./acknowledged.ts";
import { checkAnswer } from "./answers.ts";
import { checkAppendOnly } from "./append-only.ts";
import { checkBounds } from "./bounds.ts";
import { Calls } from "./calls.ts";
import { Commits } from "./commits.ts";
import {
  type BeforeChange,
  checkChange,
  checkConfiguration,
  checkEligible,
  checkSnapshotConfiguration,
} from "./configurations.ts";
import { DiskImage, EntryRecord } from "./disk-image.ts";
import { ElectionSafety, GrantedPreVotes, Votes } from "./elections.ts";
import { type DeployedMachines, FullReplay } from "./full-replay.ts";
import { Monotone, TermsOnDisk } from "./monotone.ts";
import type { FoundStore } from "./origin.ts";
import type { LoggedCommand } from "./replay.ts";
import type { CheckedMachines, States, WatchedMachine } from "./states.ts";
import { Stickiness } from "./stickiness.ts";
import { nameOf, type Subject } from "./subject.ts";
import { Transfers } from "./transfers.ts";
import { reportingTo, Violation } from "./violation.ts";
import type { WatchOptions } from "./watched.ts";

/** All checks that run during a simulation. They report each violation before they throw it, since it may be caught. */
export class Checker {
  readonly images: ReadonlyMap<PeerId, DiskImage>;
  readonly commits: Commits;
  readonly #calls: Calls;
  readonly #fullReplay: FullReplay;
  readonly #elections = new ElectionSafety();
  readonly #grantedPreVotes = new GrantedPreVotes();
  readonly #votes = new Votes();
  readonly #stickiness: Stickiness;
  readonly #transfers: Transfers;
  readonly #acknowledged = new Acknowledged();
  readonly #terms = new TermsOnDisk();
  readonly #monotone = new Map<Subject, Monotone>();
  readonly #try: (check: () => void) => void;
  readonly #snapshotEvery: number;

  constructor(
    peers: readonly PeerId[],
    machines: CheckedMachines,
    {
      voters,
      snapshotEvery,
      electionMs,
      heartbeatMs,
    }: Pick<Plan, "voters" | "snapshotEvery" | "electionMs" | "heartbeatMs">,
    report: (violation: unknown) => void,
  ) {
    const record = new EntryRecord();
    this.#try = reportingTo(report);
    this.#snapshotEvery = snapshotEvery;
    const first = { voters: peers.slice(0, voters) };
    this.#stickiness = new Stickiness(electionMs[0]);
    this.#transfers = new Transfers(heartbeatMs);
    this.images = new Map(peers.map((id) => [id, new DiskImage(id, record, first)]));
    this.#fullReplay = new FullReplay(machines, report);
    this.commits = new Commits(this.images, (batch) => this.#fullReplay.apply(batch), first);
    this.#calls = new Calls(this.commits);
  }

  /** See `States.warnings`. */
  get warnings(): string[] {
    return this.#fullReplay.warnings;
  }

  /** The commands of the latest release so far. */
  get commands(): readonly LoggedCommand[] {
    return this.#states.commands;
  }

  /** See `States.firstIndex`. */
  get takenOverAt(): number {
    return this.#states.firstIndex;
  }

  get #states(): States {
    return this.#fullReplay.states;
  }

  /** All processes have ended, and the next ones run these machines. @param store the one with the newest state. */
  deploy(machines: DeployedMachines, store: FoundStore): void {
    const lastTerm = Math.max(...Array.from(this.images.values(), (image) => image.lastTerm));
    this.#fullReplay.deploy(machines, store, lastTerm);
  }

  /** Wraps a replica's machine, to compare it with all others. @param wall see `WatchOptions`. */
  watch(machine: AnyStateMachine, who: string, options: WatchOptions = {}): WatchedMachine {
    return this.#states.watch(machine, who, options);
  }

  /** Checks a process. Must be called after anything that may have changed its visible state. */
  observe(subject: Subject): void {
    const monotone = this.#monotone.getOrInsertComputed(subject, () => new Monotone());
    // This runs at every step of every process, and usually nothing has changed.
    if (monotone.hasChanged(subject)) this.#try(() => this.#observe(subject, monotone));
  }

  #observe(subject: Subject, monotone: Monotone): void {
    monotone.check(subject);
    const { raft } = subject;
    if (raft.role === "leader" && this.#elections.leads(subject)) {
      this.#votes.leads(subject);
      this.#stickiness.leads(subject);
      this.commits.elected(subject);
    }
    if (raft.role === "candidate") this.#grantedPreVotes.campaigns(subject);
    if (raft.role.endsWith("candidate")) checkEligible(subject);
    this.#elections.follows(subject);
    this.commits.check(subject);
    checkBounds(subject, this.#snapshotEvery);
  }

  /** A packet is about to be sent. */
  sends(subject: Subject, { to, bytes }: Packet): void {
    this.#try(() => {
      forEachFrame(bytes, (type, start, end) => {
        if (type === "AppendEntries" || type === "InstallSnapshot") return;
        const message = decodeFrame(bytes, type, start, end);
        checkAnswer(subject, message);
        this.#grantedPreVotes.sends(subject, to, message);
        this.#votes.sends(subject, to, message);
        this.#stickiness.sends(subject, to, message);
        this.#acknowledged.sends(subject, message);
        if (message.type === "AppendEntriesReply" && message.success) {
          this.commits.acknowledged(subject, message.term, message.matchIndex);
        }
      });
    });
  }

  /** A save of this process is durable. */
  saved(subject: Subject, save: Save): void {
    this.#try(() => {
      checkAppendOnly(subject, save);
      this.#acknowledged.saved(subject, save);
      subject.image.apply(save);
      if (save.snapshot !== undefined) checkSnapshotConfiguration(subject, save.snapshot, this.commits);
      this.#terms.saved(subject);
    });
  }

  /** A process that owns its disk has just started, or has finished a loop iteration. */
  rests(subject: Subject): void {
    this.#try(() => {
      checkConfiguration(subject);
      this.#transfers.check(subject);
    });
  }

  /** A leader has just appended a membership change. */
  changed(subject: Subject, before: BeforeChange): void {
    this.#try(() => checkChange(subject, before, this.commits));
  }

  snapshot(subject: Subject, index: number, term: number): void {
    this.#try(() => this.commits.checkSnapshot(subject, index, term));
    this.#fullReplay.compact(Math.min(...Array.from(this.images.values(), (image) => image.snapshotIndex)));
  }

  /** Compares a machine with the full replay, when both have applied all entries, and runs the checks that have waited. */
  compareAtEnd(machine: WatchedMachine): void {
    this.#fullReplay.checkStarted();
    const reference = this.#fullReplay.machine;
    if (reference === undefined) return;
    const end = this.commits.lastIndex + 1;
    this.#states.compare(reference, end);
    this.#states.compare(machine, end);
    this.#states.finish(end - 1);
  }

  /** @throws Violation unless all commands and queries so far conform to the model. */
  checkModel(model: Model<unknown, unknown, unknown>): void {
    this.#states.checkModel(model);
  }

  /** A process accepts a client's request. */
  takes(subject: Subject, client: number, request: ChannelRequest): void {
    this.#calls.takes(subject, client, request);
  }

  /** A process replies to a client. */
  replies(client: number, reply: ChannelReply): void {
    this.#try(() => {
      this.#calls.replies(client, reply);
      if (reply.kind === "results") this.#states.sends(reply.index, reply.results);
    });
  }

  /** Whether these processes have answered every call that they must answer. */
  haveAnswered(subjects: ReadonlySet<Subject>): boolean {
    return this.#calls.areAnswered(subjects);
  }

  /** Checks refused commands for the last time, when nothing more will be committed. */
  checkRefused(): void {
    this.#try(() => this.#calls.checkRefused());
  }

  /** A process has died, or has lost its disk and is lingering. */
  died(process: Pick<Subject, "id" | "incarnation">): void {
    this.#stickiness.died(process);
  }

  /** A process has definitely terminated. */
  ended(subject: Subject): void {
    this.#monotone.delete(subject);
    this.commits.ended(subject);
  }

  /** A process threw an error that no fault explains. */
  broken(subject: Pick<Subject, "id" | "incarnation">, error: unknown): void {
    this.#try(() => {
      if (error instanceof Violation) throw error;
      throw new Violation(
        "no crash of the code",
        `${nameOf(subject)}: ${error instanceof Error ? error.stack : String(error)}`,
      );
    });
  }
}
