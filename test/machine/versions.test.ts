import { expect, test } from "vitest";
import Wallet from "../../examples/wallet-machine.ts";
import { raftError, temporaryFolder } from "../actors/fixtures/cluster.ts";
import { balanceOf, deploy, forgetCode, kill, pay } from "./fixtures/releases.ts";

test("the guide's wallet takes its fee only from new payments", () => {
  const wallet = new Wallet();
  for (const version of [1, 2]) wallet.apply({ cents: 100 }, { index: version, term: 1, time: 0, version });
  expect(wallet.state.total).toBe(199);
});

test("a command keeps its meaning through a kill, a refused release and a migration", async () => {
  const directory = temporaryFolder();
  const first = await deploy(directory, { durable: true, version: 1 });
  await pay(first, 100, 100);
  await kill(first);
  forgetCode(directory);

  const refusal = await raftError(deploy(directory, { durable: true, version: 2 }));
  expect(refusal.code).toBe("ERR_MACHINE_MODULE");
  expect(refusal.message).toMatch(/commands of version 1 .* appliesSince = 2.*stop\(\)/);

  const deployedAt = Date.now();
  const second = await deploy(directory, { durable: true, version: 2, appliesSince: 1 });
  await pay(second, 100);
  const balance = await balanceOf(second);
  expect(balance).toMatchObject({ total: 99 + 99 + 98, versions: [1, 1, 2], migrations: [{ from: 1, to: 2 }] });
  expect(balance.migrations[0]?.time).toBeGreaterThanOrEqual(deployedAt);
  expect(second.warnings).toEqual([]);
});
