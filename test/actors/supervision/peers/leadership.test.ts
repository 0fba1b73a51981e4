import { expect, test } from "vitest";
import { Leadership } from "../../../../src/actors/supervision/peers/leadership.ts";

/** Three voters and a learner, without a leader. As with real peers, the status table lags behind a stop. */
function fourPeers() {
  const peers = new Map(["p1", "p2", "p3", "learner"].map((id) => [id, { isUp: true }]));
  const leadership = new Leadership({
    peers,
    statusTable: { status: () => ({ role: "follower", currentTerm: 1, state: "up" }) },
    settings: { heartbeatMs: 50, electionMs: [150, 300] },
    configuration: () => ({ voters: ["p1", "p2", "p3"], learners: ["learner"] }),
    emit: () => {},
  } as never);
  return (id: string) => leadership.endIfSpare(id, async () => void peers.set(id, { isUp: false }));
}

test("of two voters that scrubbing and repair would end at once, the second keeps running", async () => {
  const end = fourPeers();
  expect(await Promise.all([end("p1"), end("p2")])).toEqual([true, false]);
});

test("a learner can always be spared", async () => {
  const end = fourPeers();
  expect(await Promise.all([end("p1"), end("learner"), end("p3")])).toEqual([true, true, false]);
});
