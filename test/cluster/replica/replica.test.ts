import { describe, expect, test } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { KeyValueMap } from "../../../src/cluster/kv/map/key-value.ts";
import { Replica } from "../../../src/cluster/replica/replica.ts";
import { decodeResults, encodeResults, pack } from "../../../src/machine/codec/codec.ts";
import { Encoded } from "../../../src/machine/codec/encoder.ts";
import { joinRows } from "../../../src/machine/codec/rows.ts";
import { MAX_RESULTS, packOpenSession, packSessionCommand } from "../../../src/machine/sessions.ts";
import { EntryKind, EntryReader, packEntries, stampBatch } from "../../../src/raft/entry.ts";

/** A map that gets each command decoded. */
class DecodingMap extends KeyValueMap {
  override apply(...given: Parameters<KeyValueMap["apply"]>) {
    return super.apply(...given);
  }
}

/** The stack of an error names the map's class, and is no part of the replicated state. */
function withoutStack<Result extends { threw?: object | undefined }>(result: Result) {
  return result.threw === undefined ? result : { ...result, threw: { ...result.threw, stack: undefined } };
}

/** A replica that applies encoded commands and one that decodes them. They must not differ in anything. */
function twins() {
  const maps = [new KeyValueMap({ maxChanges: 300 }), new DecodingMap({ maxChanges: 300 })] as const;
  const replicas = maps.map((map) => new Replica("p1", map, { enter: () => {}, leave: () => {} }));
  let lastIndex = 0;
  return {
    maps,
    apply(kind: EntryKind, data: readonly Uint8Array[], { time = 0, portion = 1_000 } = {}) {
      const batch = stampBatch(packEntries(kind, data), { firstIndex: lastIndex + 1, term: 1, time });
      lastIndex = batch.lastIndex;
      const [results = [], expected] = replicas.map((replica) => {
        const entries = new EntryReader(batch, batch.firstIndex);
        const all = [];
        while (replica.lastApplied < lastIndex) {
          all.push(...decodeResults(encodeResults(replica.apply(entries, replica.lastApplied + portion))));
        }
        return all;
      });
      expect(results.map(withoutStack)).toEqual(expected?.map(withoutStack));
      // A peer frees these bytes.
      batch.bytes.fill(0xc1);
      return results;
    },
    compare() {
      const [snapshot, expected] = replicas.map((replica) => Buffer.concat([...replica.snapshot()]).toString("hex"));
      expect(snapshot === expected).toBe(true);
      const query = { op: "changes", after: Math.max(0, lastIndex - 200) } as const;
      expect(maps[0].query(query)).toEqual(maps[1].query(query));
    },
  };
}

function drawing(seed: number) {
  const random = seededRandom(seed);
  const below = (limit: number) => Math.floor(random() * limit);
  /** Commands with values of about one size. Some keys are put often and some seldom, so that chunks become sparse. */
  const commands = () => {
    const size = [0, 20, 100, 300, 3_000][below(5)] ?? 0;
    return Array.from({ length: 1 + below(150) }, () => {
      const number = below(below(10) === 0 ? 500 : 4);
      const key = String(number).padStart(number % 41, below(300) === 0 ? "é" : "k");
      const value = below(300) === 0 ? "large".repeat(15_000) : "".padEnd(size + below(9), String(random()));
      return pack({
        op: below(100) === 0 ? ["delete", "get", "nonsense"][below(3)] : ["put", "set"][below(2)],
        key,
        value,
      });
    });
  };
  return { below, commands };
}

const put = pack({ op: "set", key: "k", value: "v".repeat(200) });

describe("commands applied without decoding", () => {
  test.each([1, 2, 3, 4])("leave the same results, state and changes as decoded commands, seed %i", (seed) => {
    const [{ apply, compare }, { below, commands }] = [twins(), drawing(seed)];
    for (let round = 1; round <= 150; round++) {
      apply(EntryKind.command, commands(), { portion: 1 + below(200) });
      if (round % 15 === 0) compare();
    }
  });

  test.each([1, 2, 3, 4])("do so in sessions with repeated, missing, empty and foreign commands, seed %i", (seed) => {
    const [{ apply, compare }, { below, commands }] = [twins(), drawing(seed)];
    apply(EntryKind.sessionCommand, [packOpenSession(7, 1_000), packOpenSession(7, 1_000)]);
    const next = [0, 1, 1];
    for (let time = 1; time <= 80; time++) {
      const session = 1 + below(2);
      let sequence = next[session] ?? 0;
      const acknowledged = sequence + 2 - below(50);
      const data = commands().map((command) => {
        const header = { session, sequence, acknowledged, owner: 7 };
        const odd = [{ sequence: sequence - 1 }, { sequence: sequence + 1 }, { owner: 8 }, { session: 9 }][below(200)];
        if (odd === undefined) sequence++;
        if (below(100) === 0) header.acknowledged = sequence - 1;
        return packSessionCommand({ ...header, ...odd }, below(200) === 0 ? new Uint8Array() : command);
      });
      next[session] = sequence;
      apply(EntryKind.sessionCommand, data, { time: time > 77 ? 5_000 : time, portion: 1 + below(80) });
      if (time % 4 === 0) compare();
    }
  });

  test("are rejected when the session has cached the maximum number of results", () => {
    const { apply } = twins();
    apply(EntryKind.sessionCommand, [packOpenSession(7, 1_000)]);
    const data = Array.from({ length: MAX_RESULTS + 1 }, (_, at) =>
      packSessionCommand({ session: 1, sequence: at + 1, acknowledged: 1, owner: 7 }, put),
    );
    expect(apply(EntryKind.sessionCommand, data).at(-1)?.threw?.refusal?.code).toBe("ERR_OVERLOADED");
  });

  test.each([127, 255, 65_535, 2 ** 31 - 1, 2 ** 32 - 1, 2 ** 33])("count a version past %i", (version) => {
    const { apply, compare, maps } = twins();
    for (const map of maps) map.restore(joinRows([pack([1, 0, 3]), pack(["k", version - 2, "v"])]));
    expect(apply(EntryKind.command, Array(5).fill(put)).at(-1)?.result).toEqual({ ok: true, version: version + 3 });
    compare();
  });
});

test("the map applies each batch by the rules of its edition, also if a subclass passes on no context", () => {
  class Bare extends KeyValueMap {
    override apply(command: Parameters<KeyValueMap["apply"]>[0]) {
      return super.apply(command);
    }
  }
  const set = pack({ op: "set", key: "k", value: 1 });
  const commands = [set, pack({ op: "delete", key: "k" }), set];
  for (const map of [new KeyValueMap(), new Bare()]) {
    const replica = new Replica("p1", map, { enter: () => {}, leave: () => {} });
    const apply = (packed: Uint8Array, firstIndex: number) => {
      const batch = stampBatch(packed, { firstIndex, term: 1, time: 0 });
      return replica.apply(new EntryReader(batch, firstIndex), batch.lastIndex).at(-1)?.result;
    };
    // As 0.2.0 has packed it.
    const former = packEntries(EntryKind.command, commands).fill(0, 9, 12);
    expect(apply(former, 1)).toEqual({ ok: true, version: 1 });
    expect(apply(packEntries(EntryKind.command, commands), 4)).toEqual({ ok: true, version: 4 });
  }
});

test("the large values that the map returns are kept outside the heap", () => {
  const replica = new Replica("p1", new KeyValueMap(), { enter: () => {}, leave: () => {} });
  const value = "x".repeat(2_000);
  const get = { op: "get", key: "k" };
  const reads = [get, { op: "cas", key: "k", expected: 1, value: 2 }, { op: "txn", commands: [get] }];
  const packed = packEntries(EntryKind.command, [{ op: "put", key: "k", value }, ...reads].map(pack));
  const batch = stampBatch(packed, { firstIndex: 1, term: 1, time: 0 });
  const [, ...results] = replica.apply(new EntryReader(batch, 1), batch.lastIndex);
  expect(results.map(({ result }) => result instanceof Encoded)).toEqual([true, true, true]);
  expect(decodeResults(encodeResults(results))[0]?.result).toBe(value);
});

test("a query that cannot be decoded is refused, and does not stop the replica", () => {
  const replica = new Replica("p1", new KeyValueMap(), { enter: () => {}, leave: () => {} });
  expect(replica.answer(Uint8Array.of(0xc1), false)).toMatchObject({
    threw: { refusal: { code: "ERR_INVALID_COMMAND", outcome: "not-applied" } },
  });
});
