import { RaftError } from "../../../../base/errors/errors.ts";
import type { Replica } from "../../../../cluster/replica/replica.ts";
import type { Entry } from "../../../../machine/clock/command-clock.ts";
import { type Batch, EntryKind, EntryReader } from "../../../../raft/entry.ts";
import type { Workload } from "../workload.ts";
import { type FoundStore, StoredOrigin } from "./origin.ts";
import { startWithoutStore } from "./replay.ts";
import { type CheckedMachines, States, type WatchedMachine } from "./states.ts";
import { Violation } from "./violation.ts";
import { checkInvariant } from "./workload-check.ts";

const NAME = "the full replay";
/** The full replay decodes all commands. Machines that accept some of them as bytes must produce the same results. */
const DECODING = { decodes: true };

/** The machine that a deploy brings. */
export interface DeployedMachines extends CheckedMachines {
  /** See `SupervisorOptions.checkReplay`. Default: true. */
  readonly checksCode?: boolean | undefined;
  /** Whether the previous release's commands must keep their results. Default: they must only succeed or throw as they did. */
  readonly repeatsResults?: boolean | undefined;
  /**
   * Called once, with the release's first entry, when that is committed and before a replica applies it. A migration
   * sees its index and time.
   * @throws Violation
   */
  readonly onTakeover?: ((mark: Entry) => void) | undefined;
}

/** A deploy whose first entry is not committed yet. */
interface PendingDeploy {
  readonly origin: StoredOrigin;
  /** The term of the latest old entry. A leader of the new release is elected in a later one (§5.2). */
  readonly lastTerm: number;
}

/** The instance of one release. */
interface Reference {
  readonly machine: WatchedMachine;
  readonly replica: Replica;
  readonly workload: Workload | undefined;
}

/**
 * Applies each entry as soon as it is committed, as the reference for all replicas. Each release has its own instance,
 * and its own comparisons. It never crashes and skips no command, so it is where the invariant is checked after each.
 */
export class FullReplay {
  /** The comparisons of the latest release. */
  states: States;
  #machines: DeployedMachines;
  /** Undefined if the deployed machine has failed to start. */
  #reference: Reference | undefined;
  /** Why it has failed. That is no violation if the peers fail too, since the deploy is then refused. */
  #startError: RaftError | undefined;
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
    this.#reference = { machine, replica: startWithoutStore(NAME, machine).replica, workload: machines.workload };
  }

  /** The instance of the latest release. Undefined until that has taken over. */
  get machine(): WatchedMachine | undefined {
    return this.#pending === undefined ? this.#reference?.machine : undefined;
  }

  /** See `States.warnings`. They include those of earlier releases. */
  get warnings(): string[] {
    return [...new Set([...this.#earlier, this.states].flatMap(({ warnings }) => warnings))];
  }

  /** Call it when peers run the latest release. @throws Violation if there is nothing to compare them with. */
  checkStarted(): void {
    if (this.#startError === undefined) return;
    const advice = "restore(), migrate() and opened() must succeed for every old state, and on every peer.";
    const problem = `some peers run the new machine, but another instance fails to start: ${this.#startError.message}`;
    throw new Violation("the deploy starts", `${problem}\n  ${advice}`);
  }

  /** Takes the next committed entries. @throws Violation */
  apply(batch: Batch): void {
    if (this.#startError !== undefined && hasCommand(batch)) this.checkStarted();
    // A peer overwrites the bytes when its log no longer needs them.
    const kept = { ...batch, bytes: new Uint8Array(batch.bytes) };
    this.#batches.push(kept);
    const pending = this.#pending;
    pending?.origin.add(kept);
    if (pending !== undefined && batch.term > pending.lastTerm) this.#takeOver(pending, batch);
    else if (this.#reference !== undefined) this.#applyTo(this.#reference, batch);
  }

  /** The invariant runs between entries, when the writes of a durable machine's command are kept or taken back. */
  #applyTo({ machine, replica, workload }: Reference, batch: Batch): void {
    const entries = new EntryReader(batch, batch.firstIndex);
    replica.apply(entries, batch.lastIndex, () => {
      // The entry may have no command, or repeat one of its session.
      if (machine.lastIndex !== entries.index) return;
      try {
        checkInvariant(workload, machine);
      } catch (error) {
        // It is not thrown, so that the committing peer goes on to apply the command, and the trace shows it.
        this.#report(error instanceof Violation ? error.at(entries.index) : error);
      }
    });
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
    this.#pending = { origin, lastTerm };
    this.#startError = undefined;
    this.#earlier.push(this.states);
    this.#machines = machines;
    const { checksCode = true, repeatsResults: isSameCode = false } = machines;
    const previous = checksCode ? { states: this.states, isSameCode } : undefined;
    this.states = new States(machines, this.#report, origin, previous);
  }

  #takeOver({ origin }: PendingDeploy, { firstIndex: index, time }: Batch): void {
    this.#pending = undefined;
    this.#reference = undefined;
    this.#machines.onTakeover?.({ index, time });
    try {
      const machine = this.states.watch(this.#machines.createMachine(), NAME, DECODING);
      const { replica } = origin.startReplica(NAME, machine);
      this.#reference = { machine, replica, workload: this.#machines.workload };
      origin.index = index;
    } catch (error) {
      if (!(error instanceof RaftError && error.code.startsWith("ERR_MACHINE_"))) throw error;
      this.#startError = error;
    }
  }
}

function hasCommand(batch: Batch): boolean {
  const reader = new EntryReader(batch, batch.firstIndex);
  while (reader.next()) if (reader.kind === EntryKind.command || reader.kind === EntryKind.sessionCommand) return true;
  return false;
}
