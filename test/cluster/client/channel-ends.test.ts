import { once } from "node:events";
import { MessageChannel, receiveMessageOnPort } from "node:worker_threads";
import { expect, it, onTestFinished, vi } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { AppEnd, createChannelMemory, PeerEnd } from "../../../src/cluster/client/channel-ends.ts";
import type { ChannelReply, ChannelRequest } from "../../../src/cluster/client/protocol.ts";

function setUp() {
  const { port1: appPort, port2: peerPort } = new MessageChannel();
  const memory = createChannelMemory();
  const heard: ChannelReply[] = [];
  const app = new AppEnd(appPort, memory);
  app.listen(
    (reply) => heard.push(reply),
    () => {},
  );
  onTestFinished(() => app.close());
  return { app, peer: new PeerEnd(peerPort, memory), appPort, peerPort, heard };
}

const bytesOf = (length: number, id: number) => new Uint8Array(length).fill(id);

function propose(firstId: number, length = 100): ChannelRequest {
  return { kind: "propose", firstId, count: 2, packed: bytesOf(length, firstId), notifyAppended: firstId % 2 === 0 };
}

function results(firstId: number, length = 10): ChannelReply {
  return { kind: "results", firstId, count: 2, index: 2 ** 40 + firstId, term: 7, results: bytesOf(length, firstId) };
}

/** A message with its bytes as text, which takes less time to compare. */
function brief(message: object | undefined): string {
  const text = (value: Uint8Array) => `${value.length} of ${value[0]} to ${value.at(-1)}`;
  const fields = Object.entries(message ?? {}).map(([name, value]) => [
    name,
    value instanceof Uint8Array ? text(value) : value,
  ]);
  return JSON.stringify(fields.sort());
}

it("brings short calls to the peer without the port", () => {
  const { app, peer, peerPort } = setUp();
  const requests = (): ChannelRequest[] => [
    propose(1),
    propose(2 ** 40),
    ...(["linearizable", "lease", "local"] as const).map((consistency, at) => {
      const minIndex = [0, 2 ** 40, Number.POSITIVE_INFINITY][at] as number;
      return { kind: "query" as const, firstId: 3, count: 1, packed: bytesOf(60, 3), consistency, minIndex };
    }),
  ];
  for (const request of requests()) app.send(request);
  expect(receiveMessageOnPort(peerPort)).toBeUndefined();
  expect(requests().map(() => peer.receive())).toEqual(requests());
  expect(peer.receive()).toBeUndefined();
});

it("wakes the app for replies that take the shortcut", async () => {
  const { peer, appPort, heard } = setUp();
  const replies: ChannelReply[] = [results(1), { kind: "answers", firstId: 3, index: 9, answers: bytesOf(5, 3) }];
  replies.push({ kind: "answers", firstId: 4, index: 9, answers: bytesOf(5, 3), aheadMs: 2 ** 40 });
  peer.send(replies);
  expect(await once(appPort, "message")).toEqual([null]);
  expect(heard).toEqual(replies);
});

it("posts results together with the events of their turn", async () => {
  const { peer, appPort } = setUp();
  const replies: ChannelReply[] = [results(1), { kind: "applied", incarnation: 1, entries: [] }];
  peer.send(replies);
  expect(await once(appPort, "message")).toEqual([replies]);
});

it("takes the shortcut again once the port is empty", () => {
  const { app, peer, peerPort } = setUp();
  app.send(propose(1, 1 << 20));
  app.send(propose(2));
  expect([peer.receive(), peer.receive()]).toMatchObject([{ firstId: 1 }, { firstId: 2 }]);
  app.send(propose(3));
  expect(receiveMessageOnPort(peerPort)).toBeUndefined();
  expect(peer.receive()).toEqual(propose(3));
});

it.each([1, 2, 3, 4, 5])("keeps the order of messages of all kinds and sizes (seed %i)", async (seed) => {
  const { app, peer, heard } = setUp();
  const random = seededRandom(seed);
  const length = () => Math.floor(2 ** (16 * random()));
  const [asked, received, replied]: [string[], string[], string[]] = [[], [], []];
  const receive = () => {
    const request = peer.receive();
    if (request !== undefined) received.push(brief(request));
    return request !== undefined;
  };
  for (let id = 1; id <= 2_000; id++) {
    const request: ChannelRequest = random() < 0.02 ? { kind: "cancel", ids: [id] } : propose(id, length());
    asked.push(brief(request));
    app.send(request);
    const replies = [results(id, length()), results(id + 1, length())];
    if (random() < 0.02) replies.push({ kind: "leader", term: id, leader: "a" });
    replied.push(...replies.map(brief));
    peer.send(replies);
    if (random() < 0.1) while (random() < 0.97 && receive());
    if (random() < 0.1) app.drain();
  }
  while (receive());
  expect(received).toEqual(asked);
  await vi.waitFor(() => expect(heard).toHaveLength(replied.length), 10_000);
  expect(heard.map(brief)).toEqual(replied);
});

it("has the replies of a peer that has ended before it could wake the app", async () => {
  const { app, peer, appPort, peerPort, heard } = setUp();
  vi.spyOn(peerPort, "postMessage").mockImplementation(() => {});
  peer.send([results(1)]);
  // To read the port in this listener would crash Node.js.
  appPort.on("close", () => app.drain());
  peerPort.close();
  await once(appPort, "close");
  expect(heard).toEqual([results(1)]);
});
