import { describe, expect, it, onTestFinished } from "vitest";
import { type ClusterIdentity, LaterWrites } from "../../../src/cluster/client/later-writes.ts";
import type { ChannelReply } from "../../../src/cluster/client/protocol.ts";

const NONE = new Uint8Array();
/** The index at which the watch's first query is answered. */
const PRESENT = 100;
const CHANNEL = {};
/** The commands of the message that the cases follow. */
const IDS = { firstId: 7, count: 2 };

const answers = (index: number): ChannelReply => ({ kind: "answers", firstId: 1, answers: NONE, index });
const appended = (index: number, ids = IDS): ChannelReply => ({ kind: "appended", ...ids, index, term: 1 });
const results = (index: number, ids = IDS): ChannelReply => ({
  kind: "results",
  ...ids,
  index,
  term: 1,
  results: NONE,
});
const leads = (term: number, lastIndex: number): ChannelReply => ({ kind: "leader", term, leader: "p1", lastIndex });
const progress = (applied: number): ChannelReply => ({
  kind: "leader",
  term: 1,
  leader: "p1",
  applied,
  isRepeat: true,
});

function refused(outcome: "unknown" | "not-applied", ids = IDS): ChannelReply {
  return { kind: "refused", ...ids, error: { code: "ERR_SUPERSEDED", message: "refused", outcome } };
}

/** Sends a message after the `earlier` replies, to a peer that does not lead afterwards. */
function send(earlier: readonly ChannelReply[], wasWithLeader = true) {
  const writes = new LaterWrites(undefined);
  for (const reply of earlier) writes.onReply(CHANNEL, reply);
  const { before } = writes.follow();
  let isWithLeader = wasWithLeader;
  writes.onSend({ channel: CHANNEL, ...IDS, isWithLeader: () => isWithLeader });
  isWithLeader = false;
  return {
    startAfter(replies: readonly ChannelReply[], channel = CHANNEL) {
      for (const reply of replies) writes.onReply(channel, reply);
      return before(PRESENT);
    },
  };
}

describe("a message that is sent after entry 10", () => {
  it.for<[string, ChannelReply[], number]>([
    ["stays there without a reply", [], 10],
    ["follows what its peer answers meanwhile", [answers(20)], 20],
    ["follows what its peer reports meanwhile", [progress(20)], 20],
    ["is not moved by an answer once it is appended", [appended(15), answers(20)], 14],
    ["is placed where it is appended", [appended(15)], 14],
    [
      "is placed by its first part",
      [appended(15, { firstId: 7, count: 1 }), appended(16, { firstId: 8, count: 1 })],
      14,
    ],
    ["is not placed below what is committed by a deposed leader", [appended(5)], 10],
    ["is placed by its result", [results(15)], 14],
    ["is placed by a result below what was seen, as after a restore", [appended(5), results(5)], 4],
    [
      "is not moved by its later results",
      [results(15, { firstId: 7, count: 1 }), results(16, { firstId: 8, count: 1 })],
      14,
    ],
    ["is ignored once it is refused", [refused("not-applied")], PRESENT],
    ["counts if its outcome is unknown", [refused("unknown"), answers(20)], 10],
    ["counts if only a part is refused", [refused("not-applied", { firstId: 8, count: 1 })], 10],
    [
      "ignores the replies to others",
      [results(15, { firstId: 6, count: 1 }), appended(16, { firstId: 9, count: 1 })],
      10,
    ],
  ])("%s", ([, replies, start]) => {
    expect(send([answers(10)]).startAfter(replies)).toBe(start);
  });

  it("stands in for later messages once it is appended, even if it is superseded", () => {
    const writes = new LaterWrites(undefined);
    const { before } = writes.follow();
    writes.onSend({ channel: CHANNEL, ...IDS, isWithLeader: () => false });
    writes.onReply(CHANNEL, appended(11));
    const successor = {};
    writes.onReply(successor, leads(2, 12));
    writes.onSend({ channel: successor, ...IDS, isWithLeader: () => true });
    writes.onReply(successor, results(13));
    writes.onReply(CHANNEL, refused("not-applied"));
    expect(before(PRESENT)).toBeLessThan(13);
  });

  it("is not moved by another peer, which may have applied it", () => {
    expect(send([answers(10)]).startAfter([answers(20), progress(30), leads(2, 40)], {})).toBe(10);
  });
});

describe("the end of a new leader's log", () => {
  it("precedes later messages", () => {
    expect(send([leads(2, 30)]).startAfter([])).toBe(30);
  });

  it("replaces that of a leader whose entries were lost", () => {
    expect(send([leads(2, 30), leads(3, 25), leads(2, 30)]).startAfter([])).toBe(25);
    expect(send([leads(2, 30)]).startAfter([leads(3, 25)], {})).toBe(25);
  });

  it("precedes a message that was sent before the first election, whose peer may win a later one", () => {
    expect(send([], false).startAfter([leads(2, 30), leads(3, 40)], {})).toBe(30);
  });
});

it("takes the writes of other handles of the cluster into account, and waits until the leader has placed them", () => {
  const clientOf = (identity: ClusterIdentity) => {
    const client = new LaterWrites(() => identity);
    onTestFinished(() => client.stop());
    return client;
  };
  const [own, other, foreign] = [clientOf({ id: "a" }), clientOf({ id: "a" }), clientOf({ id: "b" })];
  let isWithLeader = true;
  other.onReply(CHANNEL, answers(5));
  const writes = own.follow();
  expect(foreign.isFollowing).toBe(false);
  other.onSend({ channel: CHANNEL, ...IDS, isWithLeader: () => isWithLeader });
  expect(writes.before(20)).toBeUndefined();
  isWithLeader = false;
  expect(writes.before(20)).toBe(5);
  other.onReply(CHANNEL, appended(12));
  expect([writes.before(20), writes.before(9)]).toEqual([11, 9]);
  writes.end();
  expect(other.isFollowing).toBe(false);
});
