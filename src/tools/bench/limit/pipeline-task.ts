import { Inbox, messagesOf } from "../../../actors/transport/inbox.ts";
import { sleep, wake, wakeupCount } from "../../../actors/transport/wakeup.ts";
import { type Batch, joinBatches, parseBatches, stampBatch } from "../../../raft/entry.ts";
import { noGate } from "../../../storage/gate.ts";
import { openJournaled } from "../../../storage/journal/journaled.ts";
import { prepareFolder } from "../../../storage/lmdb/lmdb-file.ts";
import { openEnvironment } from "../../../storage/lmdb/lmdb-records.ts";
import type { Records } from "../../../storage/tables/records.ts";
import type { PipelineMessage, PipelineReply, PipelineRequest, PipelineTask } from "./pipeline-protocol.ts";

type PeerTask = Extract<PipelineTask, { role: "leader" | "follower" }>;

const MAX_SLEEP_MS = 1_000;

/**
 * A thread of the bare pipeline, which moves and writes commands as a cluster does, but without Raft. The leader sends
 * packed messages to the followers, all peers write them to disk, and the leader reports to the client how many entries
 * a majority has written. There are no elections and no checks. Nothing is applied, and no log is kept in memory.
 */
export default async function pipeline(task: PipelineTask): Promise<void> {
  if (task.role === "router") return route(task);
  prepareFolder(task.path);
  const open = task.writes === "journal" ? openJournaled : openEnvironment;
  const records = await open({ path: task.path, durability: task.durability, gate: noGate });
  try {
    if (task.role === "leader") lead(task, records);
    else follow(task, records);
  } finally {
    await records.close();
    task.router.close();
    task.client?.close();
  }
}

/** Routes messages between the peers. Resolves when all peers have exited. */
function route({ ports, wakeups }: Extract<PipelineTask, { role: "router" }>): Promise<void> {
  const words = new Int32Array(wakeups);
  let open = ports.length;
  return new Promise((resolve) => {
    for (const port of ports) {
      port.on("message", (message: PipelineMessage) => {
        ports[message.to]?.postMessage(message, transferOf(message));
        wake(words, message.to);
      });
      port.on("close", () => {
        if (--open === 0) resolve();
      });
    }
  });
}

function transferOf(message: PipelineMessage): ArrayBuffer[] {
  return message.kind === "entries" ? [message.batches.buffer as ArrayBuffer] : [];
}

function isOver(words: Int32Array): boolean {
  return Atomics.load(words, words.length - 1) !== 0;
}

function lead({ position, peers, router, client, wakeups }: PeerTask, records: Records): void {
  const words = new Int32Array(wakeups);
  const matchIndex = new Array<number>(peers).fill(0);
  let lastIndex = 0;
  let committed = 0;
  let unwritten: Batch[] = [];
  const send = (message: PipelineMessage) => router.postMessage(message, transferOf(message));
  const reply = (message: PipelineReply) => client?.postMessage(message);
  const slots = [
    {
      next: messagesOf(router),
      receive: (message: unknown) => {
        const ack = message as Extract<PipelineMessage, { kind: "ack" }>;
        if (ack.kind === "ack") matchIndex[ack.from] = ack.lastIndex;
      },
    },
  ];
  if (client !== undefined) {
    slots.push({
      next: messagesOf(client),
      receive: (message) => {
        const { packed } = message as PipelineRequest;
        const batch = stampBatch(packed, { firstIndex: lastIndex + 1, term: 1, time: 0 });
        lastIndex = batch.lastIndex;
        unwritten.push(batch);
      },
    });
  }
  const mailbox = new Inbox(slots);
  reply("ready");
  while (!isOver(words)) {
    const seen = wakeupCount(words, position);
    mailbox.drain();
    if (unwritten.length > 0) {
      // Each message needs its own copy, since its buffer is transferred.
      for (let to = 1; to < peers; to++) send({ kind: "entries", to, lastIndex, batches: joinBatches(unwritten) });
      write(records, unwritten);
      unwritten = [];
      matchIndex[0] = lastIndex;
    }
    // In descending order, the index in the middle is the last one that a majority has written.
    const majority = [...matchIndex].sort((a, b) => b - a)[peers >> 1] ?? 0;
    if (majority > committed) {
      reply(majority - committed);
      committed = majority;
    } else sleep(words, position, seen, MAX_SLEEP_MS);
  }
}

function follow({ position, router, wakeups }: PeerTask, records: Records): void {
  const words = new Int32Array(wakeups);
  let unwritten: Batch[] = [];
  let lastIndex = 0;
  const receive = (received: unknown) => {
    const message = received as PipelineMessage;
    if (message.kind !== "entries") return;
    lastIndex = message.lastIndex;
    unwritten.push(...parseBatches(message.batches));
  };
  const mailbox = new Inbox([{ next: messagesOf(router), receive }]);
  while (!isOver(words)) {
    const seen = wakeupCount(words, position);
    mailbox.drain();
    if (unwritten.length > 0) {
      write(records, unwritten);
      unwritten = [];
      router.postMessage({ kind: "ack", to: 0, from: position, lastIndex } satisfies PipelineMessage);
    } else sleep(words, position, seen, MAX_SLEEP_MS);
  }
}

/** Writes all batches in one transaction or record. */
function write(records: Records, batches: readonly Batch[]): void {
  records.commit(
    batches.map(({ firstIndex, bytes }) => ({ table: "log", key: firstIndex, value: bytes, append: true })),
  );
}
