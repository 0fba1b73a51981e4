import { RaftError } from "../../../../base/errors.ts";
import type { Replica } from "../../../../cluster/replica/replica.ts";
import { type Batch, EntryReader } from "../../../../raft/entry.ts";
import { type FoundStore, StoredOrigin } from "./origin.ts";
import { type LoggedCommand, type Replay, startWithoutStore } from "./replay.ts";
import { type CheckedMachines, States, type WatchedMachine } from "./states.ts";

const NAME = "the full replay";
/** The full replay decodes all commands. Machines that accept some of them as bytes must produce the same results. */
const DECODING = { decodes: true };

/** The point in the log at which a deployed machine takes over. */
export interface Takeover {
  /** The first entry of the new release, which is its version mark. A migration sees this index and `time`. */
  readonly index: number;
  readonly time: number;
  /** The commands of the previous release with its outcomes, including those that were committed after the deploy. */
  readonly commands: readonly LoggedCommand[];
  /** Creates the previous machine at the beginning of those commands. */
  readonly newOldReplay: () => Replay;
}

/** The machine that a deploy brings. */
export interface DeployedMachines extends CheckedMachines {
  /** Whether it must give the previous release's commands the results that they had. Default: false. */
  readonly repeatsResults?: boolean | undefined;
  /** Called once, when the release's first entry is committed, and before a replica applies it. @throws Violation */
  readonly onTakeover?: ((takeover: Takeover) => void) | undefined;
}

/** A deploy whose first entry is not committed yet. */
interface PendingDeploy {
  readonly origin: StoredOrigin;
  /** The term of the latest old entry. A leader of the new release is elected in a later one (§5.2). */
  readonly lastTerm: number;
  readonly previous: States;
}

/**
 * Applies each entry as soon as it is committed, as the reference for all replicas. Each release has its own instance,
 * and its own comparisons.
 */
export class FullReplay {
  /** The comparisons of the latest release. */
  states: States;
  #machines: DeployedMachines;
  /** Undefined if the deployed machine has failed to start. Its peers then report why. */
  #reference: { readonly machine: WatchedMachine; readonly replica: Replica } | undefined;
  #pending: PendingDeploy | undefined;
  /** The committed entries that a deploy may have to replay. */
  #batches: Batch[] = [];
  readonly #earlier: States[] = [];
  readonly #report: (violation: unknown) => void;

  /** @param report see `States`. */
  constructor(machines: CheckedMachines, report: (violation: unknown) => void) {
    this.#machines = machines;
    this.#report = report;
    this.states = new States(machines, report);
    const machine = this.states.watch(machines.reference ?? machines.createMachine(), NAME, DECODING);
    this.#reference = { machine, replica: startWithoutStore(NAME, machine).replica };
  }

  /** The instance of the latest release. Undefined until that has taken over. */
  get machine(): WatchedMachine | undefined {
    return this.#pending === undefined ? this.#reference?.machine : undefined;
  }

  /** See `States.warnings`. They include those of earlier releases. */
  get warnings(): string[] {
    return [...new Set([...this.#earlier, this.states].flatMap(({ warnings }) => warnings))];
  }

  /** Takes the next committed entries. */
  apply(batch: Batch): void {
    // A peer overwrites the bytes when its log no longer needs them.
    const kept = { ...batch, bytes: new Uint8Array(batch.bytes) };
    this.#batches.push(kept);
    const pending = this.#pending;
    pending?.origin.add(kept);
    if (pending !== undefined && batch.term > pending.lastTerm) this.#takeOver(pending, batch);
    else this.#reference?.replica.apply(new EntryReader(batch, batch.firstIndex), batch.lastIndex, () => {});
  }

  /** Drops the entries up to one that the snapshots of all peers cover. */
  compact(index: number): void {
    if ((this.#batches[0]?.lastIndex ?? Number.POSITIVE_INFINITY) > index) return;
    this.#batches = this.#batches.filter(({ lastIndex }) => lastIndex > index);
  }

  /**
   * All later processes run these machines. If they have the same factory as before, the comparisons go on.
   * @param lastTerm the latest term of any entry so far.
   */
  deploy(machines: DeployedMachines, store: FoundStore, lastTerm: number): void {
    if (machines.createMachine === this.#machines.createMachine) return;
    // The entries of a release that never took over may still be committed, and are not for the one before it.
    if (this.#pending !== undefined) this.#reference = undefined;
    const origin = new StoredOrigin(store, this.#batches);
    this.#pending = { origin, lastTerm, previous: this.states };
    this.#earlier.push(this.states);
    this.#machines = machines;
    this.states = new States(machines, this.#report, origin, machines.repeatsResults ? this.states : undefined);
  }

  #takeOver({ origin, previous }: PendingDeploy, { firstIndex: index, time }: Batch): void {
    this.#pending = undefined;
    this.#reference = undefined;
    this.#machines.onTakeover?.({ index, time, commands: previous.commands, newOldReplay: previous.newReplay });
    try {
      const machine = this.states.watch(this.#machines.createMachine(), NAME, DECODING);
      this.#reference = { machine, replica: origin.startReplica(NAME, machine).replica };
      origin.index = index;
    } catch (error) {
      // The peer that has this store fails in the same way, which refuses the deploy.
      if (!(error instanceof RaftError && error.code.startsWith("ERR_MACHINE_"))) throw error;
    }
  }
}
