import { describe, expect, inject, it } from "vitest";
import { edited } from "../fixtures/edited.ts";
import { editedKv } from "../fixtures/kv/edited.ts";
import {
  ACCEPT,
  COMMAND,
  COMPACT,
  before as insert,
  NOTIFY,
  polls,
  START,
  WAIT,
  without,
} from "../fixtures/kv/edits.ts";
import type { Edit } from "../fixtures/mutants.ts";
import { grade } from "./grade.ts";

type Case = [mistake: string, test: string, edits: readonly Edit[], message: RegExp];

describe("on a student's Raft", { timeout: 120_000 }, () => {
  it.each<Case>([
    ["never campaigns", "Basic4A", [["() => this.campaign()", "() => {}"]], /Raft has no lasting leader/],
    ["never commits", "Basic4A", [["this.commit(stored);", "{}"]], /has not applied index/],
    [
      "commits alone",
      "OnePartition4A",
      [["Math.floor(this.env.peers / 2)", "0"]],
      /is not committed|where peer \d has applied/,
    ],
    ["sends only heartbeats", "Speed4A", [["this.sendIn(1);", ""]], /too slow.*\nRaft takes/],
    [
      "takes no snapshots",
      "SnapshotSize4B",
      [["if (index <= this.base.index) return;", "return;"]],
      /log is too large/,
    ],
    [
      "saves no snapshots",
      "SnapshotRecover4B",
      [["(state)), this.data)", "(state)))"]],
      /its last save had no snapshot/,
    ],
    [
      "commits later than a handler waits",
      "Basic4A",
      [["this.commit(stored);", "setTimeout(() => this.commit(stored), 600);"]],
      /always takes \d+ ms/,
    ],
    ["throws in start()", "Basic4A", [["this.sendIn(1);", "null.x;"]], /^Peer \d threw TypeError/],
  ])("the Raft is at fault if it %s", async (_, name, edits, message) => {
    const { failure } = await grade(name, editedKv([]), inject("seed"), edited(edits)());
    expect(failure).toMatchObject({ file: "raft", message: expect.stringMatching(message) });
  });

  it.each<Case>([
    ["refuses every request", "Basic4A", [insert(START, "return RETRY;")], /never ended/],
    ["never replies", "Basic4A", [[WAIT, "return new Promise(() => {});"]], /handle\(\) has not returned/],
    ["polls slowly", "Speed4A", polls(100), /too slow/],
    ["takes no snapshots", "SnapshotSize4B", [without(COMPACT)], /log is too large/],
    ["throws in apply()", "Basic4A", [insert(COMMAND, "null.x;")], /^Server \d threw TypeError/],
    [
      "starts a Map",
      "Basic4A",
      [insert(START, "request.seen = new Map();")],
      /a command that is not JSON: `seen` is Map/,
    ],
    [
      "replies with a function",
      "Basic4A",
      [insert(START, "return { a: [sleep] };")],
      /a reply that is not JSON: `a.0` is \[Function/,
    ],
    [
      "sends a cycle",
      "Basic4A",
      [insert("const reply =", "request.self = request;")],
      /a request that is not JSON: .* contains itself/,
    ],
    ["calls no server", "Basic4A", [insert("const reply =", "this.leader = 5;")], /passed 5 to call\(\)/],
    [
      "returns no string",
      "Basic4A",
      [insert(ACCEPT, "if (reply?.ok) return;")],
      /returned undefined, which is not a string/,
    ],
  ])("the service is at fault if it %s", async (_, name, edits, message) => {
    const { failure } = await grade(name, editedKv(edits), inject("seed"), edited([])());
    expect(failure).toMatchObject({ file: "kv", message: expect.stringMatching(message) });
  });

  it.each<[...Case, raftMs: number]>([
    ["polls slowly", "Speed4A", polls(100), /too slow.*\nRaft takes 2\d.* within the limit/, 20],
    ["never wakes a handler", "Basic4A", [without(NOTIFY)], /never ended/, 50],
  ])("the service is at fault if it %s, although Raft is not fast", async (_, name, edits, message, raftMs) => {
    const Raft = edited([["this.commit(stored);", `setTimeout(() => this.commit(stored), ${raftMs});`]])();
    const { failure } = await grade(name, editedKv(edits), inject("seed"), Raft);
    expect(failure).toMatchObject({ file: "kv", message: expect.stringMatching(message) });
  });

  it("apply() runs neither within start() nor before the constructor has returned, although Raft's does", async () => {
    const Raft = edited([
      [
        "this.commitIndex = index;\n    while",
        "this.commitIndex = index;\n    this.persist();\n    if (this.role === 'leader') this.timer = setTimeout(() => this.flush(), 300);\n else this.flush(); }\n flush() { while",
      ],
      ["this.sendIn(1);", "this.sendIn(1); this.flush();"],
      ["log: this.log };", "log: this.log, commit: this.commitIndex };"],
      ["this.log = saved.log;", "this.log = saved.log; this.savedCommit = saved.commit;"],
      [
        "this.lastApplied = this.base.index;",
        "this.lastApplied = this.base.index; this.commit(this.savedCommit ?? 0);",
      ],
    ])();
    const load = editedKv([
      insert(
        WAIT,
        'setTimeout(() => { this.isStarting = true; this.env.raft.start({ op: "get" }); this.isStarting = false; }, 20);',
      ),
      insert(COMMAND, 'if (this.isStarting) throw new Error("within start()");'),
    ]);
    const { failure, sandbox } = await grade("PersistConcurrent4A", load, inject("seed"), Raft);
    expect(failure?.message).toBeUndefined();
    const { events } = sandbox;
    const isAfterStart = (at: number) =>
      events.slice(at - 2, at).some((event) => event.kind === "note" && event.text === "starts");
    expect(events.some(({ kind }, at) => kind === "apply" && isAfterStart(at))).toBe(true);
    expect(events.some(({ kind }, at) => kind === "apply" && events[at + 1]?.kind === "start")).toBe(true);
  });
});
