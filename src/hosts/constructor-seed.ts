import type { FormerCluster } from "../machine/command-clock.ts";
import type { Kinds } from "../machine/kind-rules.ts";

/*
 * A state machine's module and constructor draw their random numbers as entry 0. In a directory, the first cluster of
 * the lineage seeds that entry. On hosts the seed is "", unless the guard's `past` has an element for entry 0 alone.
 * Moves and backups translate between the two, since a replay must begin with the same state.
 */

type Lineage = readonly FormerCluster[];

/** The id that seeds the constructor on hosts. */
export function constructorSeedOf(past: Lineage = []): string {
  return past.find(isOfConstructor)?.cluster ?? "";
}

/** A backup's lineage as a guard's `past`. @param former includes the cluster of the backup. */
export function pastOf(former: Lineage, kinds: Kinds | undefined): Lineage {
  const [first] = former;
  if (first === undefined || !mayDraw(kinds) || former.some(isOfConstructor)) return former;
  return [{ cluster: first.cluster, lastIndex: 0 }, ...former];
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
