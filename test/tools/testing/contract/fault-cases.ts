import { expect } from "vitest";
import type { Faults } from "../../../../src/actors/app/fault-control.ts";
import { type Cases, expectEvents, type Fixture, RETRY, rejects } from "./cases.ts";

/** Expects these successive sets of the peers that p1 reaches. */
function expectReach(fixture: Fixture, ...sets: readonly string[][]): Promise<void> {
  return expectEvents(
    fixture,
    fixture.cluster.peer("p1"),
    sets.map((peers) => ({ type: "reach", peers })),
  );
}

export const FAULTS: Cases<Faults> = {
  async partition(fixture) {
    await fixture.cluster.faults.partition(["p1", "p2"]);
    await fixture.cluster.faults.partition();
    await expectReach(fixture, ["p2"], ["p2", "p3"]);
  },
  async isolate({ cluster, leader }) {
    const { lastIndex } = await leader.status();
    await cluster.faults.isolate(leader.id);
    await expect(leader.propose("lost", { timeoutMs: 100 })).rejects.toMatchObject({ outcome: "unknown" });
    expect((await leader.status()).commitIndex).toBe(lastIndex);
  },
  async connect(fixture) {
    const { faults } = fixture.cluster;
    await Promise.all([faults.isolate("p1"), faults.isolate("p2"), faults.connect("p1")]);
    await expectReach(fixture, [], ["p3"]);
  },
  async heal({ cluster }) {
    await cluster.faults.client("shop", []);
    const waiting = cluster.propose("healed", { client: "shop" });
    await cluster.faults.heal();
    expect((await waiting).result).toBe("healed");
  },
  async link(fixture) {
    await fixture.cluster.faults.link("p3", "p1", { blocked: true });
    await fixture.cluster.faults.link("p1", "p2", { blocked: true });
    await expectReach(fixture, ["p3"]);
  },
  async all(fixture) {
    await fixture.cluster.faults.all({ blocked: true });
    await fixture.cluster.faults.all({ delayMs: [1, 5], duplicate: 0.5 });
    await expectReach(fixture, [], ["p2", "p3"]);
    await fixture.cluster.one("delayed", 3, RETRY);
  },
  async client({ cluster }) {
    await cluster.faults.client("shop", []);
    await expect(cluster.propose(1, { client: "shop", timeoutMs: 20 })).rejects.toMatchObject({
      outcome: "not-applied",
    });
    await cluster.propose(1, { client: "other" });
    await rejects(cluster.faults.client("shop", ["z"]), "ERR_UNKNOWN_PEER");
  },
  async labrpc({ cluster }) {
    await cluster.faults.labrpc({ unreliable: true });
    await cluster.one("unreliable", 3, RETRY);
    await cluster.faults.labrpc(undefined);
    await rejects(cluster.faults.labrpc({ unreliable: 1 } as never), "ERR_INVALID_OPTION");
  },
};
