import { describe, expect, test } from "vitest";
import type { LabEvent } from "../../../../src/tools/lab/grader/events.ts";
import { revealedLogs } from "../../../../src/tools/lab/grader/revealed-logs.ts";
import { rowsOf } from "../../../../src/tools/lab/grader/rows.ts";
import { timelineOf } from "../../../../src/tools/lab/grader/timeline.ts";
import { append } from "./fixtures/recorded-calls.ts";

const log = (at: number, peer: number, text: string): LabEvent => ({ at, kind: "log", peer, text });

describe("the timeline", () => {
  test.each([3, 5, 7])("starts each peer's text below its name, for %i peers", (peers) => {
    const events = Array.from({ length: peers }, (_, peer) => log(0, peer, "here"));
    const [header = "", ...lines] = timelineOf(events, peers);
    expect(lines.map((line) => line.indexOf("> here"))).toEqual(
      events.map((_, peer) => header.indexOf(`peer ${peer}`)),
    );
    expect(header.length).toBeLessThan(70);
  });

  test("says whether the request or the reply was lost", () => {
    const events = [...append(0, 1, { loses: "request" }), ...append(100, 2, { loses: "reply" })];
    expect(timelineOf(events, 3, { last: 20 }).filter((line) => line.includes("LOST"))).toEqual([
      expect.stringContaining("LOST to 1: appendEntries t1 prev 0/t0 [] commit 0"),
      expect.stringContaining("LOST to 0: success t1"),
    ]);
  });

  test("says when a late message was sent", () => {
    expect(timelineOf(append(100, 1, { takesMs: 700 }), 3, { last: 20 }).join("\n")).toMatch(
      /0\.800 .*from 0: appendEntries .* \(sent at 0\.100\)/,
    );
  });

  test("says that a message has not been received", () => {
    expect(timelineOf(append(0, 1).slice(0, 1), 3, { last: 20 }).at(-1)).toMatch(/commit 0 \(not received\)$/);
  });

  test("keeps what came before a thousand heartbeats, and their logging, in the last lines", () => {
    const events: LabEvent[] = [{ at: 0, kind: "apply", peer: 1, index: 1, command: "matters" }];
    for (let at = 100; at <= 100_000; at += 100) {
      events.push(log(at, 0, `tick at ${at}`));
      for (let to = 1; to < 7; to++) events.push(...append(at, to));
    }
    const text = timelineOf(events, 7, { last: 30 }).join("\n");
    expect(text).toContain("applies 1: 'matters'");
    expect(text).toContain("> tick at 100 (+999 like it)");
    expect(text).toContain("100.001");
    expect(timelineOf(events, 7)).toHaveLength(events.length + 1);
  });

  test("keeps what came before the elections of a peer that is cut off", () => {
    const events: LabEvent[] = [{ at: 0, kind: "note", text: "matters" }];
    for (let term = 1; term < 100; term++) {
      const [at, args] = [400 * term, { term, candidateId: 0, lastLogIndex: 0, lastLogTerm: 0 }];
      events.push(
        { at, kind: "save", peer: 0, stateBytes: 9, snapshotBytes: undefined },
        { at, kind: "request", call: term, from: 0, to: 1, method: "requestVote", args },
        { at, kind: "state", peer: 0, term, isLeader: false, role: "candidate" },
      );
    }
    expect(timelineOf(events, 3, { last: 12 }).join("\n")).toMatch(/matters.*candidate, t99$/s);
  });

  test.each([3, 6, 40])("shows the sending of every late message among its last %i lines", (last) => {
    // The second request repeats the first, but its reply differs.
    const events = [
      ...append(100, 1, { takesMs: 700 }),
      ...append(200, 1, { takesMs: 700, success: false }),
      ...append(300, 1, { takesMs: 900 }).slice(0, 2),
      ...["a", "b", "c", "d"].map((text) => log(400, 2, text)),
    ].sort((one, other) => one.at - other.at);
    const lines = timelineOf(events, 3, { last });
    const times = lines.flatMap((line) => line.match(/sent at (\S+)\)/)?.[1] ?? []);
    expect(times).toContain("0.300");
    for (const time of times) expect(lines).toContainEqual(expect.stringMatching(`^${time} .*to 1: appendEntries`));
  });

  test("shows a repeated request whose reply is new", () => {
    const events = [...append(0, 1), ...append(100, 1), ...append(200, 1, { success: false }), ...append(300, 2)];
    const text = timelineOf([...events, ...append(400, 2)], 3, { last: 40 }).join("\n");
    expect(text).toMatch(/0\.000 .*\(\+1 like it\).*0\.200 +to 1: appendEntries[^\n]*\n0\.201[^\n]*rejected/s);
  });

  test("cuts long text only in a summary, and says so", () => {
    const lines = ["x".repeat(5_000), "second", "third", "fourth"];
    const events = [log(0, 1, lines.join("\n"))];
    for (const line of lines) expect(timelineOf(events, 3).join("\n")).toContain(line);
    expect(timelineOf(events, 3, { last: 5 }).at(-1)).toMatch(/x\.\.\. \(cut\)$/);
  });
});

test("a follower's log is revealed by what it acknowledges, and is truncated only at a conflict", () => {
  const events = [
    ...append(0, 1, { terms: [1, 1, 1] }),
    ...append(10, 1, { terms: [1] }),
    ...append(20, 1, { terms: [1, 3], term: 3, success: false }),
    ...append(30, 1, { terms: [1, 2], term: 3 }),
  ];
  const changes = revealedLogs(rowsOf(events)).flat();
  expect(changes.filter(([peer]) => peer === 1).map(([, index, term]) => `${index}:${term ?? "removed"}`)).toEqual([
    "1:1",
    "2:1",
    "3:1",
    "2:removed",
    "2:2",
  ]);
});
