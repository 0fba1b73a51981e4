import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Supervisor } from "flotilla";

test("version 2 turns euros into cents", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "deploy-"));
  t.after(() => rm(directory, { recursive: true }));

  await using old = await Supervisor.start({ directory, machine: new URL("./ledger-machine.ts", import.meta.url) });
  await old.propose({ from: "bank", to: "ada", amount: 5 });
  await old.stop();

  await using next = await Supervisor.start({ directory, machine: new URL("./ledger-in-cents.ts", import.meta.url) });
  assert.deepEqual(await next.query("ada"), { ada: 500 });
});
