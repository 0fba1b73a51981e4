import { expect, test } from "vitest";
import { Exchange } from "../../../src/actors/attach/exchange.ts";
import type { ChannelMessage } from "../../../src/actors/attach/messages.ts";
import type { ChannelReply } from "../../../src/cluster/client/protocol.ts";

const nothing = () => {};

test.each(["before", "after"])("a guest that joins %s a peer's report of its failure receives it", (when) => {
  const exchange = new Exchange(() => undefined);
  let report: (reply: ChannelReply) => void = nothing;
  const listen = (onReply: typeof report) => {
    report = onReply;
  };
  const port = exchange.share("p1", { listen, send: nothing, drain: nothing, close: nothing });
  port.listen(nothing, nothing);
  const received: ChannelMessage[] = [];
  const guest = { pendingBytes: 0, receive: (message: ChannelMessage) => void received.push(message) };
  const reply = {
    kind: "failed",
    error: { code: "ERR_MACHINE_MODULE", message: "the replay differs", outcome: "not-applied" },
  } as const;

  if (when === "before") exchange.join(guest);
  report(reply);
  if (when === "after") exchange.join(guest);
  port.close();

  expect(received).toEqual([
    { kind: "opened", channel: 1, peer: "p1" },
    { kind: "reply", channel: 1, reply },
    { kind: "closed", channel: 1 },
  ]);
});
