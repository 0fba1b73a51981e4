import { expect, it } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { KeyValueMap } from "../../../src/cluster/kv/map/key-value.ts";
import { Replica } from "../../../src/cluster/replica/replica.ts";
import { Snapshotter } from "../../../src/cluster/replica/snapshotter.ts";

const HEAD = { index: 7, term: 2, time: 1, configuration: { voters: ["a"] }, version: 0 };

/** Runs one step that must stage the whole snapshot. @returns the chunks, which a peer would save only now. */
function stageAll(snapshot: () => Iterable<Uint8Array>): string[] {
  const staged: Uint8Array[] = [];
  const sink = { stageChunk: (_: number, data: Uint8Array) => staged.push(data) > 0, completeSnapshot: () => {} };
  new Snapshotter({ snapshot }, HEAD, 4).step(sink, () => 0, Number.POSITIVE_INFINITY);
  return staged.map((chunk) => Buffer.from(chunk).toString());
}

it("chunks that are staged in one step do not overwrite each other", () => {
  expect(stageAll(() => [Buffer.from("aaaabbbbcc")])).toEqual(["aaaa", "bbbb", "cc"]);
});

it("damage that a snapshot finds in the store is not blamed on the state machine", () => {
  function* snapshot(): Generator<Uint8Array> {
    yield Buffer.from("a");
    throw new RaftError("ERR_STORAGE_CORRUPT", "a record fails its checksum");
  }
  expect(() => stageAll(snapshot)).toThrow(expect.objectContaining({ code: "ERR_STORAGE_CORRUPT" }));
});

it("a snapshot from the leader that ends within its sessions is not installed", () => {
  const replica = new Replica("p1", new KeyValueMap(), { enter: () => {}, leave: () => {} });
  const data = Buffer.concat([...replica.snapshot()]).subarray(0, 2);
  const info = { ...HEAD, chunks: 1, bytes: data.length };
  replica.prepare({ number: 0, data, of: info });
  expect(() => replica.restore(info, [])).toThrow("bytes too early");
  expect(replica.lastApplied).toBe(0);
});
