import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { describe, expect, it } from "vitest";
import { pack } from "../../../src/machine/codec/codec.ts";
import { Sessions } from "../../../src/machine/sessions.ts";
import { joinContent } from "../../../src/machine/snapshot-content.ts";
import type { Restoration, StateMachine } from "../../../src/machine/state-machine.ts";
import { EntryKind, packEntries, stampBatch } from "../../../src/raft/entry.ts";
import type { InstallSnapshot } from "../../../src/raft/message.ts";
import { CLIENT, onePeer, propose } from "../../actors/fixtures/one-peer.ts";

/** Its state is a text, and it records the steps in which it was restored. */
class Text implements StateMachine<string, void, unknown, string> {
  readonly steps: string[] = [];
  state = "old";
  /** A chunk that contains this text makes `add` throw. */
  indigestible = "!";
  begun: WeakRef<Restoration> | undefined;

  apply(command: string): void {
    this.state += command;
  }

  query(): string {
    return this.state;
  }

  snapshot(): Uint8Array {
    return Buffer.from(this.state);
  }

  restore(chunks: Iterable<Uint8Array>): void {
    this.steps.push("restore");
    this.state = Buffer.concat([...chunks]).toString();
  }

  beginRestore(): Restoration {
    this.steps.push("begin");
    const chunks: Uint8Array[] = [];
    const restoration = {
      add: (chunk: Uint8Array) => {
        if (Buffer.from(chunk).includes(this.indigestible)) throw new Error("indigestible");
        this.steps.push(`add ${Buffer.from(chunk)}`);
        chunks.push(chunk);
      },
      finish: () => {
        this.steps.push("finish");
        this.state = Buffer.concat(chunks).toString();
      },
    };
    this.begun = new WeakRef(restoration);
    return restoration;
  }
}

/** The messages for a snapshot of entry 9: each part of the state is a chunk, and the first holds the sessions too. */
function snapshotOf(parts: readonly string[], { term = 5, version = 0 } = {}): InstallSnapshot[] {
  const whole = Buffer.concat([...joinContent(new Sessions().freeze(), parts.map(Buffer.from))]);
  const ends = parts.map((_, at) => whole.length - parts.slice(at + 1).join("").length);
  const info = {
    index: 9,
    term: 4,
    time: 1,
    version,
    chunks: parts.length,
    bytes: whole.length,
    configuration: { voters: ["a", "b", "c"] },
  };
  return ends.map((end, chunk) => ({
    type: "InstallSnapshot",
    term,
    round: 1,
    lastIncludedIndex: 9,
    lastIncludedTerm: 4,
    chunk,
    info: chunk === 0 ? info : undefined,
    data: whole.subarray(ends[chunk - 1] ?? 0, end),
  }));
}

function setUp(machine = new Text()) {
  const peer = onePeer(machine, ["a", "b", "c"]);
  const receive = (from: string, chunk: InstallSnapshot | undefined) => {
    if (chunk === undefined) throw new Error("no such chunk");
    peer.deliver(from, chunk);
    peer.driver.iterate();
    // A released buffer is used for something else, so whoever still reads it would notice.
    for (const buffer of peer.released.splice(0)) Buffer.from(buffer).fill("?");
  };
  return { peer, machine, receive };
}

describe("a snapshot that arrives from the leader", () => {
  it("is given to the machine chunk by chunk, and replaces the state only after the last one", () => {
    const { machine, receive } = setUp();
    const chunks = snapshotOf(["one ", "two ", "three"]);
    receive("b", chunks[0]);
    receive("b", chunks[1]);
    expect(machine.steps).toEqual(["begin", "add one ", "add two "]);
    expect(machine.state).toBe("old");
    receive("b", chunks[2]);
    expect(machine.steps.slice(3)).toEqual(["add three", "finish"]);
    expect(machine.state).toBe("one two three");
  });

  it("starts again when another leader sends its own, whose chunks differ", () => {
    const { machine, receive } = setUp();
    const [first, second] = snapshotOf(["one ", "two ", "three"]);
    receive("b", first);
    receive("b", second);
    for (const chunk of snapshotOf(["uno", " due ", "tre"], { term: 6 })) receive("c", chunk);
    expect(machine.steps.slice(3)).toEqual(["begin", "add uno", "add  due ", "add tre", "finish"]);
    expect(machine.state).toBe("uno due tre");
  });

  it("is restored from the store if the machine threw an error at one of its chunks", () => {
    const { machine, receive } = setUp();
    machine.indigestible = "two";
    for (const chunk of snapshotOf(["one ", "two ", "three"])) receive("b", chunk);
    expect(machine.steps).toEqual(["begin", "add one ", "restore"]);
    expect(machine.state).toBe("one two three");
  });

  it("is restored from the store if the machine threw an error at its start", () => {
    const { machine, receive } = setUp();
    machine.beginRestore = () => expect.unreachable("not now");
    for (const chunk of snapshotOf(["one ", "two"])) receive("b", chunk);
    expect([machine.steps, machine.state]).toEqual([["restore"], "one two"]);
  });

  it("is restored from the store if a subclass overrides only restore()", () => {
    class Loud extends Text {
      override restore(chunks: Iterable<Uint8Array>): void {
        super.restore(chunks);
        this.state = this.state.toUpperCase();
      }
    }
    const { machine, receive } = setUp(new Loud());
    for (const chunk of snapshotOf(["one ", "two"])) receive("b", chunk);
    expect(machine.steps).toEqual(["restore"]);
    expect(machine.state).toBe("ONE TWO");
  });

  it("is not given to the machine if a newer version of it wrote the snapshot", () => {
    const { machine, receive } = setUp();
    const [first, last] = snapshotOf(["one ", "two"], { version: 1 });
    receive("b", first);
    expect(() => receive("b", last)).toThrow(expect.objectContaining({ code: "ERR_MACHINE_MODULE" }));
    expect(machine.steps).toEqual([]);
  });

  it("is dropped when log entries brought the peer past it", async () => {
    const { peer, machine, receive } = setUp();
    const [first] = snapshotOf(["one ", "two"]);
    receive("b", first);
    const batches = [stampBatch(entries(8), { firstIndex: 2, term: 5, time: 1 })];
    const leading = { term: 5, prevLogIndex: 1, prevLogTerm: 0, leaderCommit: 9, round: 1, isQuiet: false };
    expect(machine.begun?.deref()).toBeDefined();
    peer.deliver("b", { type: "AppendEntries", ...leading, batches });
    while (peer.driver.lastApplied < 9) peer.driver.iterate();
    setFlagsFromString("--expose-gc");
    // What deref() returned stays alive until this turn of the event loop ends.
    await sleep(0);
    runInNewContext("gc")();
    expect(machine.begun?.deref()).toBeUndefined();
    expect(machine.state).toBe("oldxxxxxxxx");
  });
});

it("a peer does not restore its machine from the snapshots it takes itself", () => {
  const machine = new Text();
  const { driver } = onePeer(machine, ["a"]);
  driver.iterate();
  driver.request(CLIENT, propose(1, "x"));
  driver.iterate();
  driver.requestSnapshot();
  while (driver.isBusy || driver.raft.snapshot === undefined) driver.iterate();
  expect(machine.steps).toEqual([]);
});

/** Packs this many commands. */
function entries(count: number) {
  return packEntries(
    EntryKind.command,
    Array.from({ length: count }, () => pack("x")),
  );
}
