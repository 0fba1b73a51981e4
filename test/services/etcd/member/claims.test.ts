import { expect, it, vi } from "vitest";
import { Claims } from "../../../../src/services/etcd/member/claims.ts";

/** A call that waits behind another place, until `ended` settles. */
function wait(claims: Claims, place = 5) {
  const ended = Promise.withResolvers<boolean>();
  const over = claims.during("lock/1", async (claim) => {
    const succeeds = await ended.promise;
    claim.owe(place);
    if (succeeds) claim.keep(place);
  });
  return (succeeds: boolean) => {
    ended.resolve(succeeds);
    return over;
  };
}

it.each([
  [[false, false], 1],
  [[false, true], 0],
  [[true, false], 0],
])("of calls that succeed as %j, %i releases their place, and only the last", async (outcomes, releases) => {
  const release = vi.fn(async () => {});
  const claims = new Claims({ propose: release as never });
  const [first, second] = [wait(claims), wait(claims)];
  await first(outcomes[0] as boolean);
  expect(release).not.toHaveBeenCalled();
  await second(outcomes[1] as boolean);
  expect(release).toHaveBeenCalledTimes(releases);
});

it("a retry joins only after a release that has begun", async () => {
  const released = Promise.withResolvers<void>();
  const release = vi.fn(() => released.promise);
  const claims = new Claims({ propose: release as never });
  const failed = wait(claims)(false);
  await vi.waitUntil(() => release.mock.calls.length > 0);
  const join = vi.fn(async () => {});
  const retry = claims.during("lock/1", join);
  await new Promise(setImmediate);
  expect(join).not.toHaveBeenCalled();
  released.resolve();
  await Promise.all([failed, retry]);
  expect([join.mock.calls.length, release.mock.calls.length]).toEqual([1, 1]);
});
