import { Intake } from "../../../actors/shared/intake.ts";
import { invariant, RaftError, type Warn } from "../../../base/errors/errors.ts";
import { processWarning } from "../../../base/errors/process-warning.ts";
import { checksOf } from "../../../cluster/deploy/checks.ts";
import { fileOfCode } from "../../../cluster/deploy/kept/kept-release.ts";
import { admitKinds } from "../../../cluster/deploy/kind-check.ts";
import type { Obstacle } from "../../../cluster/deploy/obstacle.ts";
import type { OneState } from "../../../cluster/deploy/one-state.ts";
import { reviewStore } from "../../../cluster/deploy/review-store.ts";
import { takesStopSnapshot } from "../../../cluster/deploy/stop-rules.ts";
import { scanVersions } from "../../../cluster/deploy/stored-versions.ts";
import { VersionAdmission } from "../../../cluster/deploy/version-admission.ts";
import { codeOf } from "../../../machine/release/code-hash.ts";
import type { Kinds } from "../../../machine/release/kind-rules.ts";
import { declarationOf } from "../../../machine/release/versions.ts";
import { splitContent } from "../../../machine/snapshot-content.ts";
import type { PeerId } from "../../../raft/message.ts";
import type { MemoryStore } from "../../../storage/memory.ts";
import type { DeployedMachines } from "./checks/full-replay.ts";
import type { FoundStore } from "./checks/origin.ts";
import { aliasOfLast } from "./code-alias.ts";
import { withoutPrefix } from "./snapshot-prefix.ts";

/** The machine that a world's peers run from one start to the next stop. The hash of its code is `codeOf` its instances. */
export interface Release extends DeployedMachines {
  /** See `loadedKinds`. Default: a machine of the user's. */
  readonly kinds?: (() => Kinds) | undefined;
  /** Receives the warnings of the start. Default: they are process warnings. */
  readonly warn?: Warn | undefined;
  /** Why the previous code has not applied its last commands. A refusal says so. */
  readonly obstacle?: Obstacle | undefined;
}

/** A peer's store after a stop. */
export interface StoppedStore {
  readonly id: PeerId;
  /** Opens a copy. */
  readonly open: () => MemoryStore;
  /** See `Plan.ownBytes`. */
  readonly ownBytes: boolean;
}

/** What the rules of a start have decided about a deploy. */
export interface Deployed extends Pick<FoundStore, "previousVersion"> {
  /** See `VersionAdmission.oneStateOf`. */
  readonly oneStateOf: (id: PeerId) => OneState | undefined;
  /** The peers that have commands of other code to replay, each with the error of its start. */
  readonly leftOut: ReadonlyMap<PeerId, RaftError>;
  /** See `VersionAdmission.replaysOwn`. */
  readonly replaysOwn: boolean;
  /** The store with the newest state among the others. */
  readonly newest: Pick<FoundStore, "open" | "restoredAt">;
  /** The `hashOfCode` of each release so far, with this one last. */
  readonly codes: readonly string[];
  /** The earlier releases, by the `fileOfCode` of their marks. They stand in for the code that a directory keeps. */
  readonly earlier: ReadonlyMap<string, Release>;
}

/** A release while it runs. */
export class Tenure {
  readonly release: Release;
  /** Undefined for the first release, which starts on empty disks. */
  readonly deployed: Deployed | undefined;
  /** Whether the machine is a user's, so that its leaders log version marks. */
  readonly isOwn: boolean;
  /** What those marks record as the hash of its code; see {@link aliasOfLast}. */
  readonly code: string;
  readonly intake = new Intake();
  /** Whether the peers have been stopped. None starts again in this tenure. */
  isOver = false;

  constructor(release: Release, deployed?: Deployed) {
    this.release = release;
    this.deployed = deployed;
    this.isOwn = isOwn(release);
    // The first release has the same alias whatever its hash is.
    this.code = aliasOfLast(deployed?.codes ?? [""]);
  }

  /** Begins a clean stop: the leaders admit no more commands. @returns whether the stop takes a snapshot. */
  closeIntake(snapshotEvery: number): boolean {
    if (!this.isOwn) return false;
    const hasOwnCommands = this.intake.close() || this.deployed?.replaysOwn === true;
    // Only a stop that an attached release has demanded asks whether the stores were empty.
    return takesStopSnapshot({ snapshotEvery, hasOwnCommands, isTemporary: false, isDemanded: false, wasEmpty: false });
  }

  /**
   * The release that must apply its last commands before the next one starts; see `previousCodeOf`. It changes nothing.
   * @throws RaftError `ERR_MACHINE_MODULE` if the next one would be refused after that too.
   */
  previousOf(next: Release, stores: readonly StoppedStore[], voters: readonly PeerId[]): Release | undefined {
    const code = this.#open(next, stores, voters).admission.previousCode(checksOf(next.checksCode ?? true));
    if (code === undefined) return undefined;
    const previous = this.#releases().get(fileOfCode(code));
    invariant(previous !== undefined, () => "the log has commands of a release that has never run");
    return { ...previous, checksCode: true, obstacle: undefined };
  }

  /** See `Deployed.earlier`, with this release too. */
  #releases(): ReadonlyMap<string, Release> {
    const { version } = declarationOf(this.release.createMachine());
    return new Map(this.deployed?.earlier).set(fileOfCode({ version, code: this.code }), this.release);
  }

  /** Opens copies of the stores for the next release. @throws RaftError `ERR_MACHINE_MODULE` if it is of another kind. */
  #open(release: Release, stores: readonly StoppedStore[], voters: readonly PeerId[]) {
    const instance = release.createMachine();
    const declaration = declarationOf(instance);
    const codes = [...(this.deployed?.codes ?? [codeOf(this.release.createMachine())]), declaration.code];
    const machine = { ...declaration, code: aliasOfLast(codes) };
    const admission = new VersionAdmission(release.warn ?? processWarning);
    admission.obstacle = release.obstacle;
    const found = stores.map(({ id, open, ownBytes }) => {
      const store = open();
      this.#checkKinds(release, id, store);
      const read = store.read.bind(store);
      const versions = scanVersions(store.state, read);
      const objections = reviewStore(instance, machine, versions, () => {
        const chunks = splitContent(store.readSnapshot()).machine;
        return ownBytes ? withoutPrefix(chunks) : chunks;
      });
      const report = { machine, ...versions, objections, lastTerm: store.state.terms.at(-1)?.term };
      admission.opened(id, isOwn(release) ? report : undefined, voters.includes(id));
      return { id, open, restoredAt: report.state?.index ?? 0 };
    });
    return { admission, found, codes };
  }

  /**
   * Checks the next release against the stores, as a start on threads does. It changes nothing.
   * @throws RaftError `ERR_MACHINE_MODULE` if that start would be refused.
   */
  admit(release: Release, stores: readonly StoppedStore[], voters: readonly PeerId[]): Deployed {
    const { checksCode = true } = release;
    const { admission, found, codes } = this.#open(release, stores, voters);
    const leftOut = new Map<PeerId, RaftError>();
    let previousVersion: number | undefined;
    for (const { id } of stores) {
      try {
        previousVersion = admission.admit(id, voters.length, checksOf(checksCode));
      } catch (error) {
        if (!(error instanceof RaftError && error.code === "ERR_DIVERGED")) throw error;
        leftOut.set(id, error);
      }
    }
    const [newest] = found.filter(({ id }) => !leftOut.has(id)).sort((one, other) => other.restoredAt - one.restoredAt);
    invariant(newest !== undefined, () => "a deploy has left all peers out");
    const { replaysOwn } = admission;
    const oneStateOf = (id: PeerId) => admission.oneStateOf(id);
    return { previousVersion, oneStateOf, leftOut, replaysOwn, newest, codes, earlier: this.#releases() };
  }

  /** The stores record no kinds, so those of this release stand for the record. */
  #checkKinds(next: Release, id: PeerId, store: MemoryStore): void {
    const recording = {
      state: store.state,
      read: store.read.bind(store),
      readMachineKinds: () => kindsOf(this.release),
    };
    admitKinds(recording, kindsOf(next), `the store of ${id}`);
  }
}

function kindsOf({ kinds }: Release): Kinds {
  return kinds?.() ?? ["own"];
}

function isOwn(release: Release): boolean {
  return kindsOf(release).includes("own");
}
