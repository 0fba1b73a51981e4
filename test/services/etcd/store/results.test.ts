import { expect, it, onTestFinished, vi } from "vitest";
import { View } from "../../../../src/services/etcd/store/view.ts";
import { Peer } from "../peer.ts";

it("a range reads its records in the order of the store, and returns its keys in their own", () => {
  const peer = new Peer();
  const keys = ["c", "f", "a", "d", "b", "e"];
  for (const pair of [keys.slice(0, 2), keys.slice(2, 4), keys.slice(4)]) {
    peer.apply("Txn", { success: pair.map((key) => ({ request_put: { key, value: Buffer.from(key) } })) });
  }
  const read = vi.spyOn(View.prototype, "message");
  onTestFinished(() => read.mockRestore());
  const { kvs } = peer.query("Range", { key: "a", range_end: "z" });
  expect(kvs.map(({ key, value }) => `${key}${Buffer.from(value)}`)).toEqual(["aa", "bb", "cc", "dd", "ee", "ff"]);
  expect(read.mock.calls.map(([{ key }]) => key)).toEqual(keys);
});
