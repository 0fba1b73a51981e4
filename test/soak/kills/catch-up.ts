import type { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { PATIENT } from "../apps/lagging-cluster.ts";
import { until } from "../load.ts";

/** Resolves when all peers have applied everything that is committed. */
export async function catchUp(cluster: Supervisor): Promise<void> {
  const { index } = await cluster.session().propose({ op: "put", key: "mark", value: 0 }, PATIENT);
  for (const peer of cluster.peers) {
    await peer.start();
    await until(`${peer.id} has caught up`, async () => (await peer.status()).lastApplied >= index);
  }
}
