import { randomUUID } from "node:crypto";
import { formerOf } from "../../cluster/backup/make-cluster.ts";
import type { FormerCluster } from "../../machine/clock/command-clock.ts";
import type { Kinds } from "../../machine/release/kind-rules.ts";
import type { BackupHeader } from "../../storage/backup/backup-format.ts";

/*
 * A state machine's module and constructor may draw random numbers, which count as those of entry 0. Every replay must
 * draw the same numbers, or it begins with another state. In a directory, the id of the lineage's first cluster seeds
 * entry 0. On hosts the seed is "" unless the guard records one, so copying only a directory's log is not enough:
 *
 * 1. In a directory, a constructor draws a salt, and `apply` derives ids from that salt.
 * 2. The cluster is moved to etcd before its first snapshot.
 * 3. A host constructs the machine with the seed "", gets another salt, and replays the log with other ids.
 *
 * Neither default can change, since stored logs depend on both. Instead a move records the directory's seed in the
 * guard's `past`, as an element that covers entry 0 alone, and a new prefix records a random one. A backup of hosts
 * records the hosts' seed in its `former` in the same way.
 *
 * Invariant: the seed of entry 0 stays the same across moves, backups and restores. Backups of earlier versions are the
 * exception; see `mayBeOnlyOfHosts`.
 */

type Lineage = readonly FormerCluster[];

/** The term of a snapshot of hosts is a revision of etcd, which begins at 1. Two writes precede the first snapshot. */
const MIN_SNAPSHOT_TERM = 4;

/** The id that seeds the constructor on hosts. */
export function constructorSeedOf(past: Lineage = []): string {
  return past.find(isOfConstructor)?.cluster ?? "";
}

/** The `past` of a new prefix, which gives it a seed of its own. The seed must not look like the id of a restored cluster. */
export function newPast(): Lineage {
  return [{ cluster: randomUUID(), lastIndex: 0 }];
}

/** The lineage of a directory's backup as a guard's `past`. */
export function pastOf(header: BackupHeader): Lineage {
  const former = formerOf(header);
  if (!mayDraw(header.machineKinds) || former.some(isOfConstructor) || mayBeOnlyOfHosts(header)) return former;
  return [{ cluster: header.former?.[0]?.cluster ?? header.cluster, lastIndex: 0 }, ...former];
}

/**
 * Whether hosts may have written the whole log of a directory's backup. Earlier versions do not record the seed of
 * hosts, so the log's origin must be inferred. A state at index 0 proves the origin, since only hosts begin a log that
 * way. A later snapshot of hosts looks like a directory's snapshot, unless its term is too low for etcd. In doubt the
 * answer is yes, which gives the seed that a move by those versions gave.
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
  const clusters = past?.filter((element) => !isOfConstructor(element));
  // A directory takes that seed by default.
  if (constructorSeedOf(past) === clusters?.[0]?.cluster) return clusters;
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
