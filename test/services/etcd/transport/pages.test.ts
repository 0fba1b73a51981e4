import { expect, it } from "vitest";
import { limitsOf } from "../../../../src/services/etcd/limits.ts";
import { BaseExchange } from "../../../../src/services/etcd/transport/base-exchange.ts";
import { type Account, Budget } from "../../../../src/services/etcd/transport/budget.ts";
import { Congestion } from "../../../../src/services/etcd/transport/congestion.ts";
import { Inbox } from "../../../../src/services/etcd/transport/inbox.ts";

it("long JSON responses of many connections share the memory for pages", async () => {
  const budget = new Budget(limitsOf({ maxClientBytes: 16 << 20 }));
  const accounts = Array.from({ length: 20 }, () => budget.open(() => {}) as Account);
  const exchanges = accounts.map(
    (account) => new BaseExchange(account, new Inbox(account, () => {}), new Congestion(account.output), 1),
  );
  let written = 0;
  let most = 0;
  const write = async () => {
    most = Math.max(most, budget.bytes);
    await new Promise(setImmediate);
    written++;
  };
  const all = exchanges.map((exchange) => exchange.withPages(100 << 20, write));
  exchanges.at(-1)?.onClose();
  await Promise.all(all);
  expect({ written, most, left: budget.bytes }).toEqual({ written: 19, most: 6 << 20, left: 0 });
  for (const account of accounts) budget.close(account);
});
