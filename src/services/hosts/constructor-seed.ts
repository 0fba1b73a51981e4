import { formerOf } from "../../cluster/backup/make-cluster.ts";
import type { FormerCluster } from "../../machine/command-clock.ts";
import type { Kinds } from "../../machine/kind-rules.ts";
import type { BackupHeader } from "../../storage/backup/backup-format.ts";

/*
 * A state machine's module and constructor draw their random numbers as entry 0. In a directory, the first cluster of
 * the lineage seeds that entry. On hosts the seed is "", unless the guard's `past` has an element for entry 0 alone.
 * Moves and backups translate between the two, since a replay must begin with the same state.
 */

type Lineage = readonly FormerCluster[];

/** The term of a snapshot of hosts is a revision of etcd, which begins at 1. Two writes precede that one. */
const MIN_SNAPSHOT_TERM = 4;

/** The id that seeds the constructor on hosts. */
export function constructorSeedOf(past: Lineage = []): string {
  return past.find(isOfConstructor)?.cluster ?? "";
}

/** The lineage of a directory's backup as a guard's `past`. */
export function pastOf(header: BackupHeader): Lineage {
  const former = formerOf(header);
  if (!mayDraw(header.machineKinds) || former.some(isOfConstructor) || mayBeOnlyOfHosts(header)) return former;
  return [{ cluster: header.former?.[0]?.cluster ?? header.cluster, lastIndex: 0 }, ...former];
}

/**
 * Whether a directory has added nothing to a log that hosts may have created. Backups of earlier versions do not record
 * the seed of hosts. Only their log begins with a state at index 0, but their snapshot looks like a directory's. In
 * doubt the seed is that of hosts, as after a move by those versions.
 */
function mayBeOnlyOfHosts({ state, former, lastIndex }: BackupHeader): boolean {
  if (state === null || former?.length !== 1 || former[0]?.lastIndex !== lastIndex) return false;
  return state.index === 0 || state.term >= MIN_SNAPSHOT_TERM;
}

/** A guard's `past` as a backup's `former`. */
export function formerOfHosts(
  cluster: string,
  past: Lineage | undefined,
  kinds: Kinds | undefined,
): Lineage | undefined {
  if (constructorSeedOf(past) !== "") return past?.filter((element) => !isOfConstructor(element));
  if (!mayDraw(kinds) || past?.some(isOfConstructor)) return past;
  // Migrations at a start have negative indexes, and keep the seed of the first cluster; see `migrationEntry`.
  const migrations = { cluster: past?.[0]?.cluster ?? cluster, lastIndex: -1 };
  return [migrations, { cluster: "", lastIndex: 0 }, ...(past ?? [])];
}

function isOfConstructor({ lastIndex }: FormerCluster): boolean {
  return lastIndex === 0;
}

/** The built-in state machines draw nothing while they load. */
function mayDraw(kinds: Kinds | undefined): boolean {
  return kinds?.includes("own") ?? true;
}
