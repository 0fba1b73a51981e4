import { PassThrough } from "node:stream";
import { expect, test, vi } from "vitest";
import { runAuctions, streamLot } from "../examples/auction-house.ts";
import Auction, { type Mail } from "../examples/auction-machine.ts";
import { simulateCluster } from "../src/tools/testing/index.ts";

const DAY_MS = 86_400_000;

test("an auction closes after a week, shows each bid, and mails the winner although the leader and the provider fail", async () => {
  const logger = { debug() {}, info() {}, warn: vi.fn(), error() {} };
  await using cluster = await simulateCluster({ machine: Auction, logger });
  const { clock } = cluster;
  const send = vi.fn(async (_mail: Mail) => {}).mockRejectedValueOnce(new Error("the provider is down"));
  const browser = new PassThrough({ encoding: "utf8" });

  await clock.run(async () => {
    const stopping = new AbortController();
    const session = cluster.session();
    await session.propose({ open: "vase", forMs: 7 * DAY_MS });
    const running = [runAuctions(cluster, send, stopping.signal), streamLot(cluster, "vase", browser)];
    await clock.advance(DAY_MS);
    await session.propose({ bid: "vase", bidder: "ada", cents: 500 });
    await clock.advance(DAY_MS);
    await (await cluster.leader()).crash();
    await session.propose({ bid: "vase", bidder: "bob", cents: 700 });
    await clock.advance(4 * DAY_MS);
    expect(send).not.toHaveBeenCalled();

    await clock.advance(2 * DAY_MS);
    await expect(session.propose({ bid: "vase", bidder: "ada", cents: 900 })).rejects.toThrow("vase is not open");
    const events: string[] = browser.read().trim().split("\n\n");
    expect(events.map((event) => JSON.parse(event.slice("data: ".length)))).toMatchObject([
      { name: "vase", isClosed: false },
      { best: { bidder: "ada" } },
      { best: { bidder: "bob" }, isClosed: false },
      { best: { bidder: "bob" }, isClosed: true },
    ]);
    stopping.abort();
    browser.destroy();
    await Promise.all(running);
  });

  const mail = { id: 1, to: "bob", text: "You have won vase for 700 cents." };
  expect(send.mock.calls).toEqual([[mail], [mail]]);
  expect(logger.warn.mock.calls.join()).toContain("the provider is down");
  expect(await cluster.query("nextMail")).toBeUndefined();
});
