import { expect, it } from "vitest";
import { Contact } from "../../../../src/tools/testing/simulator/checks/contact.ts";
import type { Subject } from "../../../../src/tools/testing/simulator/checks/subject.ts";

const TIMING = { heartbeatMs: 50, electionMs: [150, 300], probeMs: 6_000 } as const;

/** Runs iterations of a sleeping leader of three that last heard from a follower at 0. Each has its timer's time and its own. */
function iterate(...iterations: [wakeAt: number, at: number][]): void {
  const contact = new Contact(TIMING);
  contact.receives("b", 0);
  for (const [wakeAt, at] of [[0, 0], ...iterations] as const) {
    const raft = { ...TIMING, role: "leader", isQuiescent: true, wakeAt, configuration: { voters: ["a", "b", "c"] } };
    const subject = { id: "a", incarnation: 1, raft } as unknown as Subject;
    contact.begins(subject, at);
    contact.ends(subject, at);
  }
}

it("a sleeping leader that sends its probe late gets time for the replies, and no more", () => {
  expect(() => iterate([6_000, 9_000], [9_050, 9_050])).not.toThrow();
  expect(() => iterate([6_000, 9_000], [10_000, 10_000])).toThrow("has heard from only nobody");
  expect(() => iterate([9_000, 9_000])).toThrow("has heard from only nobody");
});
