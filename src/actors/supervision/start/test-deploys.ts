import type { PreviousCode } from "../../../cluster/deploy/admit.ts";
import { findKeptMachine, type KeptMachine } from "../../../cluster/deploy/kept/kept-machine.ts";
import { fileOfCode } from "../../../cluster/deploy/kept/kept-release.ts";
import type { Obstacle } from "../../../cluster/deploy/obstacle.ts";
import type { VersionAdmission } from "../../../cluster/deploy/version-admission.ts";
import { rootOf } from "../../../machine/loading/kept-modules.ts";
import type { MachineSpec } from "../../../machine/loading/load.ts";

// What the supervisor's thread and a test cluster's `redeploy` share. The sequence is in tools/testing/redeploy.ts.

/** How a test cluster starts a release. */
export interface DeployTerms {
  /** The option of this start. Default: as the cluster was started. */
  readonly checkReplay: boolean | undefined;
  /** Whether the start gives way to code that must apply its last commands first. */
  readonly mayDefer: boolean;
  /** See `Release.obstacle`. */
  readonly obstacle?: Obstacle | undefined;
}

/** What a run within a deploy has found. */
export interface Deployed {
  /** Whether a replayed command must have the result that it had before. */
  readonly isSameCode: boolean;
  /** Whether it must at least succeed or throw as it did. False with `checkReplay: false`. */
  readonly checksReplay: boolean;
}

/** The outcome of a start. */
export interface Started<Code> extends Deployed {
  /** Set if the start was deferred to this code; see `DeployingCluster.startUnlessDeferred`. */
  readonly previous?: Code | undefined;
}

/** The outcome of the previous code's run. */
export interface Replayed extends Deployed {
  /** Why it has failed, if it has. */
  readonly obstacle: Obstacle | undefined;
}

/** The releases that have run in a cluster. They stand in for the code that a temporary directory does not keep. */
export class PastReleases {
  /** By `fileOfCode`. */
  readonly #machines = new Map<string, MachineSpec>();
  #latest: VersionAdmission | undefined;

  /**
   * Call it once a machine has started. A test may edit its files afterwards, so it runs again from the modules that its
   * peers have reported. Without those, it runs again only if its hash is unchanged.
   */
  add(spec: MachineSpec, versions: VersionAdmission): void {
    const { loaded } = versions;
    if (loaded === undefined || spec.module === undefined) return;
    const { machine, modules } = loaded;
    const kept = modules && { modules, root: rootOf(spec.module), code: machine.code, version: machine.version };
    const { module, options } = spec;
    this.#machines.set(fileOfCode(machine), { module, options, kept, requiredCode: machine.code });
  }

  /** Like `findKeptMachine`, to which it leaves the code from before this cluster's start. */
  readonly find = (previous: PreviousCode, today: MachineSpec): KeptMachine | Obstacle => {
    const machine = this.#machines.get(fileOfCode(previous));
    return machine === undefined ? findKeptMachine(previous, today) : { machine, changed: [] };
  };

  /** Call it for each run whose peers have started. @returns whether the one before it had the same code. */
  follow(versions: VersionAdmission): boolean {
    const isSameCode = this.#latest !== undefined && versions.hasCodeOf(this.#latest);
    this.#latest = versions;
    return isSameCode;
  }
}
