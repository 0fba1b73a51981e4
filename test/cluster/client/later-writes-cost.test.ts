import { expect, it, vi } from "vitest";
import { LaterWrites } from "../../../src/cluster/client/later-writes.ts";

it("watches that begin together cost a message no more than one does, and end one by one", () => {
  const writes = new LaterWrites(undefined);
  const early = Array.from({ length: 100 }, () => writes.follow());
  const isWithLeader = vi.fn(() => false);
  writes.onSend({ channel: {}, firstId: 1, count: 1, isWithLeader });
  expect(isWithLeader).toHaveBeenCalledOnce();
  const late = writes.follow();
  expect([early[0]?.before(5), late.before(5)]).toEqual([0, 5]);
  late.end();
  for (const watch of early) {
    expect(writes.isFollowing).toBe(true);
    watch.end();
  }
  expect(writes.isFollowing).toBe(false);
});
