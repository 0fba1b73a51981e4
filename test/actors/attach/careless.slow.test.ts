import { once } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { type Attachment, findOwner } from "../../../src/actors/attach/connect.ts";
import { encodeFrame } from "../../../src/actors/attach/frames.ts";
import { machineKind, type OwnerMessage } from "../../../src/actors/attach/messages.ts";
import { survey } from "../../../src/actors/attach/survey.ts";
import type { ChannelRequest } from "../../../src/cluster/client/protocol.ts";
import { packQueries } from "../../../src/cluster/replica/queries.ts";
import { KvClient } from "../../../src/kv.ts";
import { encodeRange } from "../../../src/machine/codec/codec.ts";
import { connectSocket } from "../../../src/storage/lock/liveness-socket.ts";
import { newDirectory, share } from "./shared.ts";

/** An owner, and a bare connection that it has admitted. */
async function setUp() {
  const directory = await newDirectory();
  const owner = await share(directory, { peers: 1, maxPendingBytes: 1 << 20, restart: false });
  const kv = new KvClient(owner);
  await kv.put("large", "x".repeat(100_000));
  const search = { directories: [directory], machine: machineKind(undefined), signal: new AbortController().signal };
  const guest = (await findOwner(search, [await survey(directory)], 100_000)) as Attachment;
  onTestFinished(() => void guest.socket.destroy());
  return { directory, owner, kv, guest };
}

const frameOf = (request: ChannelRequest) => encodeFrame({ kind: "request", channel: 1, request });

function reads(firstId: number, count: number, minIndex = 0) {
  const packed = packQueries(Array(count).fill(encodeRange({ op: "entry", key: "large" }, "query", 1_000)));
  return { kind: "query", firstId, count, packed, consistency: "local", minIndex } as const;
}

test("a connection that has not created its file is closed", async () => {
  const { directory } = await setUp();
  for (const frame of [encodeFrame({ kind: "proof" }), frameOf(reads(1, 1))]) {
    const socket = connectSocket(directory, (await survey(directory)).sockets[0] as string).on("error", () => {});
    let received = "";
    socket.on("data", (chunk) => {
      received += chunk;
    });
    await once(socket, "data");
    socket.write(frame);
    await once(socket, "close");
    expect(received).not.toContain("welcome");
  }
});

test("a process that sends no frames is disconnected, and the owner goes on", async () => {
  const { kv, guest } = await setUp();
  guest.socket.write("GET / HTTP/1.1\r\n\r\n");
  await guest.closed;
  await kv.put("a", 1);
});

test("a malformed request fails alone", async () => {
  const { guest } = await setUp();
  const outcomes = new Map<number, string>();
  guest.listen((message) => {
    if (message.kind === "archived" && "code" in message.outcome) outcomes.set(message.id, message.outcome.code);
    if (message.kind !== "reply" || !("firstId" in message.reply)) return;
    const { reply } = message;
    outcomes.set(reply.firstId, reply.kind === "refused" ? reply.error.code : reply.kind);
  });
  const frames = [
    frameOf({ ...reads(1, 2), count: 3 }),
    frameOf({ ...reads(4, 1), kind: "propose", notifyAppended: false, packed: new Uint8Array(60) }),
    encodeFrame({ kind: "archived", id: 5, timeoutMs: -1 }),
    encodeFrame({ kind: "unknown" } as never),
    frameOf(undefined as never),
    frameOf(reads(6, 1, Number.POSITIVE_INFINITY)),
    frameOf(reads(7, 1, 1.5)),
    frameOf(reads(8, 1)),
  ];
  guest.socket.write(Buffer.concat(frames));
  await vi.waitUntil(() => outcomes.has(8) || guest.socket.destroyed, 100_000);
  expect(Object.fromEntries(outcomes)).toEqual({
    1: "ERR_INVALID_COMMAND",
    4: "ERR_INVALID_COMMAND",
    5: "ERR_INVALID_OPTION",
    6: "ERR_INVALID_COMMAND",
    7: "ERR_INVALID_COMMAND",
    8: "answers",
  });
});

test("half a message holds up nobody, and is answered once it is complete", async () => {
  const { kv, guest } = await setUp();
  const received: OwnerMessage[] = [];
  guest.listen((message) => received.push(message));
  const frame = frameOf(reads(7, 1));
  guest.socket.write(frame.subarray(0, 20));
  await kv.put("a", 1);
  guest.socket.write(frame.subarray(20));
  const answer = expect.objectContaining({ reply: expect.objectContaining({ kind: "answers", firstId: 7 }) });
  await vi.waitFor(() => expect(received).toContainEqual(answer), 100_000);
});

test("the queries of a process that has left do not stay at the peer", async () => {
  const { kv, guest } = await setUp();
  const isFull = () =>
    kv.get("a", { consistency: "local" }).then(
      () => false,
      () => true,
    );
  guest.socket.write(frameOf(reads(1, 4_000, 1e9)));
  await vi.waitUntil(isFull, 100_000);
  guest.socket.destroy();
  await vi.waitUntil(async () => !(await isFull()), 100_000);
});

test("a process that never reads is no longer read, and is then disconnected", async () => {
  const { kv, guest } = await setUp();
  const { socket } = guest;
  socket.pause();
  let rounds = 0;
  // Only a write reveals the end to a socket that is not read.
  for (; !socket.destroyed; rounds++) {
    socket.write(frameOf(reads(1 + 32 * rounds, 32)));
    await kv.put("a", rounds);
    // Each round asks for 3 MB.
    expect(process.memoryUsage().arrayBuffers).toBeLessThan(200e6);
  }
  expect(rounds).toBeGreaterThan(1);
});
