import { RaftError } from "../../base/errors/errors.ts";
import type { Declaration } from "../../machine/release/versions.ts";
import type { PeerId } from "../../raft/message.ts";
import { admit, type PreviousCode, previousCodeOf } from "./admit.ts";
import type { DeployChecks } from "./checks.ts";
import { findOtherCode, leftOutError } from "./code-check.ts";
import type { Evidence } from "./evidence.ts";
import type { Obstacle } from "./obstacle.ts";
import { hasMissedAcceptance, type OneState, oneStateFor, sourceOf, withStateOf } from "./one-state.ts";
import type { VersionReport } from "./stored-versions.ts";
import { replaysVersion, type StoredVersions } from "./version-check.ts";

/** What the app needs to know of the state machine that its peers have loaded. */
export interface MachineFacts {
  /** Undefined for a built-in state machine. */
  readonly version: number | undefined;
  /** See `VersionReport.hasMap`. True for a built-in state machine, whose kind the app knows by itself. */
  readonly hasMap: boolean;
}

/**
 * Checks a user's state machine against all stores of a starting cluster at once, before any peer may send. One store
 * with commands that the machine cannot apply refuses the whole start, while the previous release can still use it.
 * Commands of other code with the same version refuse only their stores, if the others have a majority, and not even
 * those if another voter's state includes them; see one-state.ts.
 */
export class VersionAdmission {
  /** See `Release.obstacle`. Set it before `admit` is called. */
  obstacle: Obstacle | undefined;
  readonly #warn: (warning: RaftError) => void;
  /** The stores as they were at the start. */
  readonly #stores = new Map<PeerId, StoredVersions>();
  /** The evidence that those stores had. */
  readonly #evidence = new Map<PeerId, Evidence | undefined>();
  /** What each peer's latest thread has found. */
  readonly #latest = new Map<PeerId, { readonly store: StoredVersions; readonly code: string }>();
  /** Decided for a peer's first thread. A later one may find a state that this start has written. */
  readonly #oneStates = new Map<PeerId, OneState>();
  #machine: Declaration | undefined;
  #modules: VersionReport["modules"];
  #hasMap = true;
  #previous: number | undefined;

  constructor(warn: (warning: RaftError) => void) {
    this.#warn = warn;
  }

  /** The version of the user's state machine, once a store has opened. */
  get version(): number | undefined {
    return this.#machine?.version;
  }

  /** The user's state machine, once a store has opened. */
  get loaded(): Pick<VersionReport, "machine" | "modules"> | undefined {
    return this.#machine && { machine: this.#machine, modules: this.#modules };
  }

  get facts(): MachineFacts {
    return { version: this.version, hasMap: this.#hasMap };
  }

  /** Whether another start has run the same version and code of a user's state machine. */
  hasCodeOf(other: VersionAdmission): boolean {
    const machine = this.#machine;
    return machine !== undefined && machine.version === other.version && machine.code === other.#machine?.code;
  }

  /** Whether a peer may need a leader before it is up. */
  get mayMigrate(): boolean {
    return this.#machine?.canMigrate === true;
  }

  /** Whether the stores had neither a state nor a command at the start. */
  get wereEmpty(): boolean {
    const stores = [...this.#stores.values()];
    return stores.every(({ state, runs }) => state === undefined && runs.every(({ lastCommand }) => lastCommand === 0));
  }

  /** Whether the start has found commands of the machine's own version to replay. */
  get replaysOwn(): boolean {
    if (this.#machine === undefined || this.#previous === undefined) return false;
    return replaysVersion(this.#machine.version, [...this.#stores.values()], this.#previous);
  }

  /** @param report undefined for a built-in state machine. */
  opened(name: PeerId, report: VersionReport | undefined, isVoter: boolean, evidence?: Evidence): void {
    if (report === undefined) return;
    const { machine, state, runs, names, lastTerm, kept, objections } = report;
    const store = { name, state, runs, names, lastTerm, kept, objections, catchesUp: isVoter };
    this.#latest.set(name, { store, code: machine.code });
    if (this.#previous !== undefined) return;
    this.#machine = machine;
    this.#modules = report.modules;
    this.#hasMap = report.hasMap === true;
    this.#stores.set(name, store);
    this.#evidence.set(name, evidence);
  }

  /**
   * See `previousCodeOf`. Call it before `admit`, once every store has opened or failed.
   * @returns undefined for a built-in state machine too.
   */
  previousCode(checks: DeployChecks): PreviousCode | undefined {
    const machine = this.#machine;
    return machine && previousCodeOf({ machine, checks }, [...this.#stores.values()]);
  }

  /**
   * Call it for each thread that has opened its store, once every store has opened or failed. The versions in a store that
   * opens later are checked only as its commands are applied.
   * @param voters the number of voters according to that store.
   * @returns the version of unrecorded commands; undefined for a built-in state machine.
   * @throws RaftError as `admit` does; `ERR_MACHINE_MODULE` if the thread has loaded other code than
   * the rest; `ERR_DIVERGED` if the peer is left out.
   */
  admit(name: PeerId, voters: number, checks: DeployChecks): number | undefined {
    const machine = this.#machine;
    if (machine === undefined) return undefined;
    this.#previous ??= this.#admitCluster(machine, voters, checks);
    this.#admitPeer(machine, name, checks);
    return this.#previous;
  }

  /** Call it after `admit`. Undefined for a built-in state machine, and if no voter's store had opened at the start. */
  oneStateOf(name: PeerId): OneState | undefined {
    return this.#oneStates.get(name);
  }

  /** The evidence that the other peers had at the start, which binds this peer's replay too. Call it after `admit`. */
  evidenceFor(name: PeerId): Evidence[] {
    const stores = [...this.#stores.values()];
    const witnesses = stores.filter((store) => store.name !== name && !hasMissedAcceptance(store, stores));
    return witnesses.flatMap((store) => this.#evidence.get(store.name) ?? []);
  }

  #admitCluster(machine: Declaration, voters: number, checks: DeployChecks): number {
    const stores = [...this.#stores.values()];
    const { previous, warning } = admit({ machine, checks, obstacle: this.obstacle }, stores, voters);
    if (warning !== undefined) this.#warn(warning);
    return previous;
  }

  #admitPeer(machine: Declaration, name: PeerId, checks: DeployChecks): void {
    const latest = this.#latest.get(name);
    if (latest?.code !== machine.code) throw editedError(name);
    const release = { machine, checks };
    const source = sourceOf(release, [...this.#stores.values()]);
    // Other code has logged nothing since the start, so the other stores of that time show all that a leader could send.
    const stores = [...new Map(this.#stores).set(name, latest.store).values()];
    const others = checks.code ? findOtherCode(machine, withStateOf(source, stores)) : [];
    const other = others.find(({ store }) => store.name === name);
    if (other !== undefined) throw leftOutError(machine, other);
    if (source === undefined) return;
    this.#oneStates.getOrInsertComputed(name, () => oneStateFor(release, latest.store, source, stores));
  }
}

/** A replacement would load the same file, so the code is not one that `repair` acts on. */
function editedError(name: PeerId): RaftError {
  return new RaftError(
    "ERR_MACHINE_MODULE",
    `${name} stays down, since the file of the state machine, or one that it imports, has changed while the cluster ` +
      "runs, and the peers would differ. Call stop(), and start the cluster again. Or undo the change, and start the peer",
  );
}
