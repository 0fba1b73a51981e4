import { RaftError } from "../../../base/errors/errors.ts";
import type { Clock } from "../../../base/time/clock.ts";
import { withTimeout } from "../../../base/time/with-timeout.ts";
import type { Members } from "./members.ts";

/** How long the comparison waits for the first answer, and then for the others, in milliseconds. */
const GRACE_MS = 400;

/**
 * Compares the cluster ids of the members with one another. No id is stored, since a restore of etcd changes it.
 * @param onLate receives the error if a member that answers after the comparison belongs to another cluster.
 * @returns how many members have answered.
 * @throws RaftError `ERR_INVALID_OPTION` if those belong to different clusters.
 */
export async function checkOneCluster(
  members: Pick<Members, "clusterAt">,
  addresses: readonly string[],
  clock: Clock,
  onLate: (error: RaftError) => void,
): Promise<number> {
  if (addresses.length === 1) return 1;
  const clusters = new Map<string, bigint>();
  const answers = addresses.map(async (address) => {
    const id = await members.clusterAt(address);
    // A proxy may omit the id.
    if (id) clusters.set(address, id);
  });
  const all = Promise.allSettled(answers);
  await withTimeout(
    Promise.any(answers).catch(() => {}),
    GRACE_MS,
    clock,
  );
  if (clusters.size === 0) return 0;
  await withTimeout(all, GRACE_MS, clock);
  const error = mismatchOf(clusters);
  if (error !== undefined) throw error;
  void all.then(() => {
    const late = mismatchOf(clusters);
    if (late !== undefined) onLate(late);
  });
  return clusters.size;
}

function mismatchOf(clusters: ReadonlyMap<string, bigint>): RaftError | undefined {
  if (new Set(clusters.values()).size <= 1) return undefined;
  const found = [...clusters].map(([address, id]) => `${address} to ${BigInt.asUintN(64, id).toString(16)}`).sort();
  const message =
    `etcd.hosts: the members belong to different clusters: ${found.join(", ")}. ` +
    "List only the members of one cluster, as etcdctl member list shows them";
  return new RaftError("ERR_INVALID_OPTION", message);
}
