import { expect, inject, it } from "vitest";
import { simulateCluster } from "../../../../src/tools/testing/index.ts";
import { machinesOf, PATIENT, redeploys } from "./cases.ts";
import Wallet from "./fixtures/wallet.ts";

const machines = machinesOf((file) => new URL(`fixtures/${file}`, import.meta.url));
const { till } = machines;

redeploys((options) => simulateCluster({ ...options, seed: inject("seed") }), machines);

it("hashes a class by its source and that of its base classes", async () => {
  const named = (Base: typeof Wallet) => class extends Base {};
  class Edited extends Wallet {
    isEdited = true;
  }
  await using cluster = await simulateCluster({ machine: named(Wallet), seed: inject("seed") });
  await cluster.one(10, 3, { retry: true });
  await expect(cluster.redeploy(named(Edited), { restored: true })).rejects.toMatchObject({
    code: "ERR_MACHINE_MODULE",
  });
  const next = await cluster.redeploy(named(Wallet));
  expect(await next.query("total")).toBe(10);
});

it("times out if faults keep the peers from migrating, and can be repeated", async () => {
  await using cluster = await simulateCluster({ machine: till(), seed: inject("seed") });
  await cluster.session().propose(5, PATIENT);
  await cluster.faults.partition(["p1"], ["p2"], ["p3"]);
  await expect(cluster.redeploy(till({ version: 2 }), { kill: true })).rejects.toMatchObject({ code: "ERR_TIMEOUT" });
  await cluster.faults.heal();
  await cluster.redeploy(till({ version: 2 }));
  expect(await cluster.query("total")).toBe(500);
});

it("the helper one does not propose its command to the next machine", async () => {
  await using cluster = await simulateCluster({ machine: Wallet, seed: inject("seed") });
  await cluster.checkOneLeader();
  // No fourth peer applies it, so it would be proposed again.
  const one = cluster.one(10, 4, { retry: true }).catch((error: unknown) => error);
  await cluster.clock.advance(100);
  await cluster.redeploy(Wallet);
  expect(await one).toMatchObject({ code: "ERR_STOPPED" });
  expect(await cluster.query("total")).toBe(10);
});
