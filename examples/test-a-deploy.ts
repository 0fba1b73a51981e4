import assert from "node:assert/strict";
import { test } from "node:test";
import { simulateCluster } from "flotilla/testing";
import LedgerInCents from "./ledger-in-cents.ts";
import Ledger from "./ledger-machine.ts";

test("version 2 turns euros into cents, also after a kill", async () => {
  await using cluster = await simulateCluster({ machine: Ledger });
  await cluster.propose({ from: "bank", to: "ada", amount: 5 });

  const next = await cluster.redeploy(LedgerInCents, { kill: true });
  assert.deepEqual(await next.query("ada"), { ada: 500 });
});
