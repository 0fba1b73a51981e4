import { expect } from "vitest";
import type { Supervisor } from "../../../../../src/index.ts";
import type { Head } from "../../../../../src/services/object/store/protocol.ts";
import { PATIENT } from "../../../../actors/fixtures/cluster.ts";

/** Starts every peer, and expects its store of objects to reach the leader's version. */
export async function expectEqualPeers(supervisor: Supervisor): Promise<void> {
  const query = { ask: "head", classes: [] };
  const { answer, index } = await supervisor.session().read<Head>(query, PATIENT);
  for (const peer of supervisor.peers) {
    await peer.start();
    const { version } = await peer.query<Head>(query, { consistency: "local", minIndex: index, ...PATIENT });
    expect(version).toBe(answer.version);
  }
}
