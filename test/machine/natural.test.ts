import { isUtf8 } from "node:buffer";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { ChannelRequest } from "../../src/cluster/client/protocol.ts";
import { capture, decodeResults, encodeResults, pack } from "../../src/machine/codec/codec.ts";
import { LiveView } from "../../src/machine/contract/live-view.ts";
import { inWholeCharacters } from "../../src/machine/contract/whole-characters.ts";
import { factoryOf } from "../../src/machine/loading/load.ts";
import { packOpenSession, packSessionCommand, Sessions } from "../../src/machine/sessions.ts";
import { joinContent, splitContent } from "../../src/machine/snapshot-content.ts";
import type { StateMachine } from "../../src/machine/state-machine.ts";
import { EntryKind, packEntries, stampBatch } from "../../src/raft/entry.ts";
import { CLIENT, onePeer, propose, query } from "../actors/fixtures/one-peer.ts";

/** Returns its state from every method, reads it lazily in `snapshot`, and adds to it in `restore`. */
class Names implements StateMachine<string> {
  names: string[] = [];
  onChunk = () => {};

  apply(name: string): unknown {
    this.names.push(name);
    return this.names;
  }

  query(_: unknown): unknown {
    return this.names;
  }

  *snapshot() {
    for (const name of this.names) {
      this.onChunk();
      yield Buffer.from(name);
    }
  }

  restore(chunks: Iterable<Uint8Array>): void {
    this.names.push(...Buffer.concat([...chunks]).toString());
  }
}

function peerOf<Machine extends Names>(Class: new () => Machine, peers = ["a"]) {
  const peer = onePeer(new Class(), peers, undefined, undefined, undefined, () => new Class());
  const iterate = (count = 3) => {
    for (let done = 0; done < count; done++) peer.driver.iterate();
  };
  const outcomes = () =>
    peer.replies.splice(0).flatMap((reply) => {
      if (reply.kind === "results") return decodeResults(reply.results);
      return reply.kind === "answers" ? decodeResults(reply.answers) : [];
    });
  const ask = (request: ChannelRequest) => {
    peer.driver.request(CLIENT, request);
    iterate();
    return outcomes().map(({ result, threw }) => threw?.message ?? result);
  };
  iterate();
  return { ...peer, iterate, ask };
}

describe("a result", () => {
  it("is what apply returned at that moment", () => {
    expect(peerOf(Names).ask(propose(1, "x", "y"))).toEqual([["x"], ["x", "y"]]);
  });

  it("is the same when a session repeats it", () => {
    const { ask } = peerOf(Names);
    const send = (data: Uint8Array) => {
      const packed = packEntries(EntryKind.sessionCommand, [data]);
      return ask({ kind: "propose", firstId: 1, count: 1, packed, notifyAppended: false })[0];
    };
    const session = send(packOpenSession(7, 60_000)) as number;
    const command = (sequence: number, name: string) =>
      send(packSessionCommand({ session, sequence, acknowledged: 0, owner: 7 }, pack(name)));
    expect([command(1, "x"), command(2, "y"), command(1, "x")]).toEqual([["x"], ["x", "y"], ["x"]]);
  });

  it("is read once if a client waits for it, and otherwise not at all", () => {
    let reads = 0;
    class Counted extends Names {
      override apply(name: string) {
        if (name === "!") throw new Error("refused");
        return {
          get reads() {
            return ++reads;
          },
        };
      }
    }
    expect(peerOf(Counted).ask(propose(1, "x", "!", "y"))).toEqual([{ reads: 1 }, "refused", { reads: 2 }]);

    const follower = peerOf(Counted, ["a", "b", "c"]);
    const batches = [stampBatch(packEntries(EntryKind.command, [pack("x")]), { firstIndex: 2, term: 5, time: 1 })];
    const leading = { term: 5, prevLogIndex: 1, prevLogTerm: 0, leaderCommit: 2, round: 1, isQuiet: false };
    follower.deliver("b", { type: "AppendEntries", ...leading, batches });
    follower.iterate();
    expect([follower.driver.lastApplied, reads]).toEqual([2, 2]);
  });

  it.each([[{ at: new Date(5), big: 1n }], [[1, "a"]], [new Uint8Array(100_000)], [{ map: new Map() }]])(
    "has the same bytes whether or not it was captured: %#",
    (result) => {
      const outcome = { result, threw: undefined };
      const failure = { result: undefined, threw: { name: "Error", message: "half of \ud83d" } };
      for (const others of [[], [failure]]) {
        const captured = encodeResults([capture(outcome, "result"), ...others]);
        expect(Buffer.compare(captured, encodeResults([outcome, ...others]))).toBe(0);
      }
    },
  );
});

it("an answer is what query returned at that moment", () => {
  class Reusing extends Names {
    readonly answer = {};
    override query(asked: unknown) {
      return Object.assign(this.answer, { asked });
    }
  }
  expect(peerOf(Reusing).ask(query(1, [1, 2], { consistency: "local" }))).toEqual([{ asked: 1 }, { asked: 2 }]);
});

describe("a generator as snapshot", () => {
  /** Each of its ten chunks takes 3 ms. */
  function slowPeer(Class: typeof Names) {
    const peer = peerOf(Class);
    peer.ask(propose(1, ..."0123456789"));
    peer.machine.onChunk = () => {
      peer.time.now += 3;
    };
    return peer;
  }

  it("is read in steps without pauses, before further commands are applied", () => {
    const peer = slowPeer(Names);
    const answers = peer.requestSnapshot();
    peer.iterate(1);
    peer.driver.request(CLIENT, propose(20, "x"));
    peer.iterate(1);
    expect(peer.driver.raft.commitIndex).toBeGreaterThan(peer.driver.lastApplied);
    while (peer.machine.names.length === 10) {
      expect(peer.driver.isBusy).toBe(true);
      peer.iterate(1);
    }
    for (; answers.length === 0; peer.time.now += 100) peer.iterate(1);
    expect(Buffer.concat([...splitContent(peer.store.readSnapshot()).machine]).toString()).toBe("0123456789");
  });

  it("overlaps with commands if the machine declares frozenView", () => {
    const peer = slowPeer(
      class extends Names {
        readonly frozenView = true;
      },
    );
    const answers = peer.requestSnapshot();
    peer.iterate(1);
    peer.driver.request(CLIENT, propose(20, "x"));
    peer.iterate(1);
    expect([peer.machine.names.length, answers]).toEqual([11, []]);
  });

  it("is hashed as it was at the mark", () => {
    const digestOf = (...later: string[]) => {
      const peer = slowPeer(Names);
      let digest: string | undefined;
      peer.driver.hasher.expect("mark", (report) => {
        if (report.step === "done") digest = report.digest;
      });
      peer.driver.appendMark("mark");
      if (later.length > 0) peer.driver.request(CLIENT, propose(20, ...later));
      for (; digest === undefined; peer.time.now += 100) peer.iterate(1);
      peer.iterate();
      expect(peer.machine.names).toHaveLength(10 + later.length);
      return digest;
    };
    expect(digestOf("x", "y")).toBe(digestOf());
  });

  it("lets commands go on if it throws", () => {
    const peer = slowPeer(Names);
    let chunks = 0;
    peer.machine.onChunk = () => {
      if (++chunks === 5) throw new Error("not now");
    };
    const answers = peer.requestSnapshot();
    peer.iterate(1);
    expect(peer.ask(propose(20, "x"))).toHaveLength(1);
    expect(answers).toMatchObject([{ code: "ERR_MACHINE_THREW", message: expect.stringContaining("not now") }]);
  });

  it("keeps its bytes, however far it was read ahead", async () => {
    const sizes = fc.array(fc.constantFrom(0, 1, 100, 16_000, 20_000, 70_000), { maxLength: 20 });
    await fc.assert(
      fc.property(sizes, fc.nat(25), (lengths, ahead) => {
        const chunks = lengths.map((length, at) => new Uint8Array(length).fill(at));
        const view = new LiveView(chunks);
        for (let count = 0; count < ahead; count++) view.readAhead();
        return Buffer.concat([...view]).equals(Buffer.concat(chunks));
      }),
    );
  });
});

describe("a snapshot from the leader", () => {
  function namesAfterInstalling(peer: ReturnType<typeof peerOf>) {
    for (const [index, names] of [[9, "xy"] as const, [19, "z"] as const]) {
      const data = Buffer.concat([...joinContent(new Sessions().freeze(), [Buffer.from(names)])]);
      const configuration = { voters: ["a", "b", "c"] };
      const info = { index, term: 4, time: 1, version: 0, chunks: 1, bytes: data.byteLength, configuration };
      const last = { lastIncludedIndex: index, lastIncludedTerm: 4 };
      peer.deliver("b", { type: "InstallSnapshot", term: 5, round: 1, ...last, chunk: 0, info, data });
      peer.iterate();
    }
    return peer.ask(query(1, [0], { consistency: "local" }))[0];
  }

  it("is restored into a new instance", () => {
    expect(namesAfterInstalling(peerOf(Names, ["a", "b", "c"]))).toEqual(["z"]);
  });

  it("is restored into the same instance if that has beginRestore", () => {
    class Gradual extends Names {
      beginRestore() {
        return { add() {}, finish: () => void this.names.push("finished") };
      }
    }
    expect(namesAfterInstalling(peerOf(Gradual, ["a", "b", "c"]))).toEqual(["finished", "finished"]);
  });

  it("does not find what an earlier instance did to its options", async () => {
    class Seeded extends Names {
      constructor(options?: unknown) {
        super();
        Object.assign(this, options);
      }
    }
    const create = await factoryOf(Seeded, "Seeded", { names: ["root"] }, []);
    (create() as Seeded).apply("x");
    expect((create() as Seeded).names).toEqual(["root"]);
  });
});

describe("the chunks of a restore", () => {
  const cuts = fc.array(fc.nat(5));
  function split(bytes: Uint8Array, lengths: readonly number[]): Uint8Array[] {
    let end = 0;
    const chunks = lengths.map((length) => {
      end += length;
      return bytes.subarray(end - length, end);
    });
    return [...chunks, bytes.subarray(end)];
  }

  it("are whole characters of a text", async () => {
    await fc.assert(
      fc.property(fc.array(fc.constantFrom(..."aß東😀")), cuts, (characters, lengths) => {
        const text = characters.join("");
        const chunks = [...inWholeCharacters(split(Buffer.from(text), lengths))];
        return chunks.every((chunk) => isUtf8(chunk)) && Buffer.concat(chunks).toString() === text;
      }),
    );
  });

  it("have all binary bytes, in no more chunks", async () => {
    await fc.assert(
      fc.property(fc.uint8Array(), cuts, (bytes, lengths) => {
        const given = split(bytes, lengths);
        const chunks = [...inWholeCharacters(given)];
        return chunks.length <= given.length && Buffer.concat(chunks).equals(bytes);
      }),
    );
    expect([...inWholeCharacters([Uint8Array.of(1, 0xe6)])]).toEqual([Uint8Array.of(1, 0xe6)]);
  });
});
