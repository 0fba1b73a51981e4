import { pack } from "../../machine/codec.ts";
import type { StateMachine } from "../../machine/state-machine.ts";
import { EntryKind, packEntries } from "../../raft/entry.ts";
import type { AppendEntries, Message } from "../../raft/message.ts";
import { DEFAULT_LIMITS } from "../../raft/options.ts";
import { MemoryDisk, MemoryStore } from "../../storage/memory.ts";
import { type Bundle, decodeFrames, packetOf } from "../transport/wire.ts";
import { Driver } from "./driver.ts";

const VOTERS = ["a", "b", "c"];
const MACHINE: StateMachine = { apply: () => true, query: () => true, snapshot: () => new Uint8Array(), restore() {} };

/**
 * Leads an imaginary cluster for a moment, in memory. V8 compiles a function when it is called for the first time, and a new leader
 * would otherwise do that while everybody waits for it.
 * @param machine gets the commands 1 to 3.
 */
export function rehearse(machine = MACHINE): void {
  const identity = { cluster: "rehearsal", peer: "a", store: "a" };
  const store = MemoryStore.open({ disk: new MemoryDisk(), identity, configuration: { voters: VOTERS }, born: false });
  let now = 0;
  let sent: Message[] = [];
  const send = (bundles: readonly Bundle[]) => {
    for (const bundle of bundles) if (bundle.to === "b") sent.push(...decodeFrames(packetOf(bundle).bytes));
  };
  const driver = new Driver({
    raft: {
      ...{ ...DEFAULT_LIMITS, id: "a", random: () => 0, heartbeatMs: 50, electionMs: [150, 300] },
      ...{ leaseMs: 150, commitNewsMs: 5, snapshotTail: 0, snapshotTailMax: 0 },
    },
    ...{ store, machine, links: { send }, trace: false, snapshotEvery: 0 },
    clock: { now: () => now, wall: () => now },
    calls: { enter() {}, leave() {} },
    ...{ reply() {}, publish() {}, onSnapshot() {}, onSnapshotFailed() {} },
  });
  driver.addClient(1);
  const receive = (message: Message) => {
    const bundle = { from: "b", to: "a", fromIncarnation: 1, toIncarnation: 1, isQuiet: false, messages: [message] };
    driver.deliver(packetOf(bundle));
    driver.turn();
  };
  const acknowledge = () => {
    const last = sent.findLast((message): message is AppendEntries => message.type === "AppendEntries");
    sent = [];
    if (last === undefined) return;
    const { term, round, prevLogIndex, batches } = last;
    const matchIndex = batches.at(-1)?.lastIndex ?? prevLogIndex;
    const outcome = { success: true, matchIndex, conflictIndex: 0, conflictTerm: -1 };
    receive({ type: "AppendEntriesReply", term, round, prevLogIndex, ...outcome });
  };
  driver.turn();
  now = 1_000;
  driver.turn();
  receive({ type: "PreVoteReply", term: 0, proposedTerm: 1, voteGranted: true });
  receive({ type: "RequestVoteReply", term: 1, voteGranted: true });
  acknowledge();
  for (let firstId = 1; firstId <= 3; firstId++) {
    const packed = packEntries(EntryKind.command, [pack(firstId)]);
    driver.request(1, { kind: "propose", firstId, count: 1, packed, notifyAppended: false });
    driver.turn();
    acknowledge();
  }
}
