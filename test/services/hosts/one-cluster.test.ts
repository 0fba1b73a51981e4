import { expect, it } from "vitest";
import type { RaftError } from "../../../src/base/errors/errors.ts";
import { NODE_CLOCK } from "../../../src/base/time/clock.ts";
import { checkOneCluster } from "../../../src/services/hosts/connection/one-cluster.ts";

/** Compares members with these answers, by address. The grace period ends as soon as the ready ones have arrived. */
function check(answers: Record<string, bigint | Promise<bigint>>, onLate: (error: RaftError) => void = () => {}) {
  const members = { clusterAt: async (address: string) => answers[address] };
  const clock = { ...NODE_CLOCK, after: (_: number, act: () => void) => NODE_CLOCK.after(0, act) };
  return checkOneCluster(members, Object.keys(answers), clock, onLate);
}

const silent = () => new Promise<bigint>(() => {});

it("refuses members of different clusters, also beside a silent one", async () => {
  await expect(check({ a: 10n, b: silent(), c: -1n })).rejects.toMatchObject({
    code: "ERR_INVALID_OPTION",
    message: expect.stringContaining("different clusters: a to a, c to ffffffffffffffff."),
  });
});

it("ignores members that are silent, fail or name no cluster", async () => {
  expect(await check({ a: 1n, b: silent(), c: Promise.reject(new Error("down")), d: 0n, e: 1n })).toBe(2);
  expect(await check({ a: silent(), b: silent() })).toBe(0);
});

it("reports a member of another cluster that answers late", async () => {
  let answer = (_: bigint) => {};
  const late: string[] = [];
  const b = new Promise<bigint>((resolve) => (answer = resolve));
  await check({ a: 1n, b }, ({ message }) => late.push(message));
  answer(2n);
  await expect.poll(() => late).toEqual([expect.stringContaining("a to 1, b to 2")]);
});
