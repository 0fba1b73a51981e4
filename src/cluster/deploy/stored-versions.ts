import type { KeptModules } from "../../machine/loading/kept-modules.ts";
import type { MachineNames } from "../../machine/release/names.ts";
import { withoutSecret } from "../../machine/release/secret.ts";
import {
  type Declaration,
  declarationOf,
  markInForce,
  type VersionRun,
  VersionScanner,
} from "../../machine/release/versions.ts";
import type { Objections } from "../../machine/state-field/review.ts";
import type { AnyStateMachine } from "../../machine/state-machine.ts";
import { readLog } from "../../raft/entry.ts";
import type { AppliedState, Store } from "../../storage/store.ts";
import type { FoundCode } from "./kept/kept-release.ts";

/** What a peer has found out about the versions of a user's state machine: its own, its stored state's and its log's. */
export interface VersionReport {
  readonly machine: Declaration;
  readonly state: Omit<AppliedState, "time"> | undefined;
  readonly runs: readonly VersionRun[];
  /** Whether the machine extends a key-value map, or has created one. */
  readonly hasMap?: boolean | undefined;
  /** See `StoredVersions.names`. */
  readonly names?: MachineNames | undefined;
  /** The machine's modules, if they can run again. Only a traced peer reports them, for a test's deploys. */
  readonly modules?: KeptModules | undefined;
  /** See `StoredVersions.lastTerm`. */
  readonly lastTerm?: number | undefined;
  /** See `StoredVersions.kept`. */
  readonly kept?: ReadonlyMap<string, FoundCode> | undefined;
  /** See `StoredVersions.objections`. */
  readonly objections?: Objections | undefined;
}

/** About how many bytes of the log are read at a time. */
const LOG_BYTES = 1 << 20;

/**
 * Describes the versions of a user's state machine and of its store. It reads the whole log.
 * @throws RaftError as `declarationOf` and `Store.read` do.
 */
export function reportVersions(machine: AnyStateMachine, store: Pick<Store, "state" | "read">): VersionReport {
  return {
    ...scanVersions(store.state, (from, maxBytes) => store.read(from, maxBytes)),
    machine: declarationOf(machine),
    lastTerm: store.state.terms.at(-1)?.term,
  };
}

/** The part of {@link reportVersions} that describes the store. */
export function scanVersions(
  {
    snapshot,
    applied,
    firstIndex,
    lastIndex,
  }: Pick<Store["state"], "snapshot" | "applied" | "firstIndex" | "lastIndex">,
  read: Store["read"],
): Omit<VersionReport, "machine"> {
  const scanner = new VersionScanner();
  for (const batch of readLog((from) => read(from, LOG_BYTES), firstIndex, lastIndex)) scanner.add(batch);
  const start = applied !== undefined && applied.index >= (snapshot?.index ?? 0) ? applied : snapshot;
  const state = start && { index: start.index, version: start.version, ...withoutSecret(markInForce(start)) };
  return { state, runs: scanner.runs };
}
