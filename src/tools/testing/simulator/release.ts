import { Intake } from "../../../actors/shared/intake.ts";
import { takesStopSnapshot } from "../../../actors/supervision/stop-snapshot.ts";
import { invariant, RaftError, type Warn } from "../../../base/errors/errors.ts";
import { processWarning } from "../../../base/errors/process-warning.ts";
import { admitKinds } from "../../../cluster/deploy/kind-check.ts";
import { scanVersions, type VersionReport } from "../../../cluster/deploy/stored-versions.ts";
import { VersionAdmission } from "../../../cluster/deploy/version-admission.ts";
import { codeOf } from "../../../machine/code-hash.ts";
import type { Kinds } from "../../../machine/kind-rules.ts";
import { versionNumber } from "../../../machine/version-number.ts";
import { declarationOf, type VersionMark } from "../../../machine/versions.ts";
import type { PeerId } from "../../../raft/message.ts";
import type { MemoryStore } from "../../../storage/memory.ts";
import type { DeployedMachines } from "./checks/full-replay.ts";
import type { FoundStore } from "./checks/origin.ts";

/** The machine that a world's peers run from one start to the next stop. The hash of its code is `codeOf` its instances. */
export interface Release extends DeployedMachines {
  /** See `loadedKinds`. It is called only for a deploy. Default: a machine of the user's. */
  readonly kinds?: (() => Kinds) | undefined;
  /** See `SupervisorOptions.checkReplay`. Default: true. */
  readonly checksCode?: boolean | undefined;
  /** Receives the warnings of the start. Default: they are process warnings. */
  readonly warn?: Warn | undefined;
}

/** A peer's store after a stop. */
export interface StoppedStore {
  readonly id: PeerId;
  /** Opens a copy. */
  readonly open: () => MemoryStore;
}

/** What the rules of a start have decided about a deploy. */
export interface Deployed extends Pick<FoundStore, "previousVersion"> {
  /** See `DriverOptions.acceptsOtherCode`. */
  readonly acceptsOtherCode: boolean;
  /** The peers that have commands of other code to replay, each with the error of its start. */
  readonly leftOut: ReadonlyMap<PeerId, RaftError>;
  /** See `VersionAdmission.replaysOwn`. */
  readonly replaysOwn: boolean;
  /** The store with the newest state among the others. */
  readonly newest: Pick<FoundStore, "open" | "restoredAt">;
  /** See {@link withFirstMark}. Undefined once a built-in machine has run, whose log has no marks on threads either. */
  readonly firstMark: VersionMark | undefined;
}

/** A release while it runs. */
export class Tenure {
  readonly release: Release;
  /** Undefined for the first release, which starts on empty disks. */
  readonly deployed: Deployed | undefined;
  readonly intake = new Intake();
  /** Whether the peers have been stopped. None starts again in this tenure. */
  isOver = false;

  constructor(release: Release, deployed?: Deployed) {
    this.release = release;
    this.deployed = deployed;
  }

  /** Begins a clean stop: the leaders admit no more commands. @returns whether the stop takes a snapshot. */
  closeIntake(snapshotEvery: number): boolean {
    if (!isOwn(this.release)) return false;
    const hasOwnCommands = this.intake.close() || this.deployed?.replaysOwn === true;
    // Only a stop that an attached release has demanded asks whether the stores were empty.
    return takesStopSnapshot({ snapshotEvery, hasOwnCommands, isTemporary: false, isDemanded: false, wasEmpty: false });
  }

  /**
   * Checks the next release against the stores, as a start on threads does. It changes nothing.
   * @throws RaftError `ERR_MACHINE_MODULE` if that start would be refused.
   */
  admit(release: Release, stores: readonly StoppedStore[], voters: readonly PeerId[]): Deployed {
    const { checksCode = true, warn = processWarning } = release;
    const machine = declarationOf(release.createMachine());
    const firstMark = isOwn(release) ? this.#firstMark : undefined;
    const admission = new VersionAdmission(warn);
    const found = stores.map(({ id, open }) => {
      const store = open();
      this.#checkKinds(release, id, store);
      const read = store.read.bind(store);
      const report = withFirstMark({ machine, ...scanVersions(store.state, read) }, firstMark);
      admission.opened(id, isOwn(release) ? report : undefined, voters.includes(id));
      return { id, open, restoredAt: report.state?.index ?? 0 };
    });
    const leftOut = new Map<PeerId, RaftError>();
    let previous: number | undefined;
    for (const { id } of stores) {
      try {
        previous = admission.admit(id, voters.length, checksCode);
      } catch (error) {
        if (!(error instanceof RaftError && error.code === "ERR_DIVERGED")) throw error;
        leftOut.set(id, error);
      }
    }
    const [newest] = found.filter(({ id }) => !leftOut.has(id)).sort((one, other) => other.restoredAt - one.restoredAt);
    invariant(newest !== undefined, () => "a deploy has left all peers out");
    const { replaysOwn } = admission;
    const previousVersion = firstMark?.version ?? previous;
    return { previousVersion, acceptsOtherCode: !checksCode, leftOut, replaysOwn, newest, firstMark };
  }

  get #firstMark(): VersionMark | undefined {
    if (this.deployed !== undefined) return this.deployed.firstMark;
    if (!isOwn(this.release)) return undefined;
    const machine = this.release.createMachine();
    const version = versionNumber(machine.version);
    return { version, previous: version, code: codeOf(machine) };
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

/**
 * Completes a report to what it would be on threads. The first release of a world records no hash, and its version only
 * if it declares `appliesSince`, so that the run of a seed does not depend on the text of the machine.
 */
function withFirstMark(report: VersionReport, first: VersionMark | undefined): VersionReport {
  if (first === undefined) return report;
  const isRecorded = (code: string | undefined, version: number | undefined) =>
    code !== undefined && (code !== codeOf({}) || version !== first.version);
  const { state } = report;
  const inForce = { commandVersion: first.version, ...(first.code !== undefined && { commandCode: first.code }) };
  const runs = report.runs.map((run) => {
    const isFirst =
      run.mark === "unrecorded" || (run.mark !== undefined && !isRecorded(run.mark.code, run.mark.version));
    return isFirst ? { ...run, mark: first } : run;
  });
  return {
    ...report,
    runs,
    state:
      state === undefined || isRecorded(state.commandCode, state.commandVersion) ? state : { ...state, ...inForce },
  };
}
