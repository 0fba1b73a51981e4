import { expect, test } from "vitest";
import { mergeCopy } from "../../../src/cluster/directory/copies.ts";
import { hasChanged, type Identity, newIdentity, withoutPeer } from "../../../src/cluster/directory/identity.ts";
import { settledVoters, withDiscarded, withIntent } from "../../../src/cluster/directory/intents.ts";

const first = newIdentity(["a", "b", "constructor"]);
const merged = (one: Identity, other: Identity) => [mergeCopy(one, other, "/x"), mergeCopy(other, one, "/x")];

test.each(["a", "constructor"])("of two copies, the later one says whether %s is leaving", (peer) => {
  const history = [first];
  for (const type of ["leave", "stay", "leave", "stay", "leave"] as const) {
    history.push(withIntent(history.at(-1) as Identity, { type, peer, peers: [peer, "b"] }));
  }
  history.forEach((later, at) => {
    expect(hasChanged(later)).toBe(at > 0);
    for (const earlier of history.slice(0, at + 1)) {
      for (const { leaving = [] } of merged(earlier, later)) expect(leaving).toEqual(at % 2 === 1 ? [peer] : []);
    }
  });
});

test("a succession is remembered until the successor is retired", () => {
  const succession = { peer: "a", successor: "b", isVoter: true };
  const begun = withIntent(first, { type: "succeed", ...succession });
  for (const copy of [first, begun, withoutPeer(first, "a")]) {
    for (const { successions } of merged(begun, copy)) expect(successions).toEqual([succession]);
  }
  for (const { successions } of merged(begun, withoutPeer(begun, "b"))) expect(successions).toEqual([]);
});

test("only the folder of a failed successor is deleted when it turns up again", () => {
  const begun = withIntent(first, { type: "succeed", peer: "a", successor: "b", isVoter: true });
  expect(withDiscarded(begun, "a").discarded).toBeUndefined();
  expect(withDiscarded(begun, "b").discarded).toEqual(["b"]);
  expect(withDiscarded(withoutPeer(begun, "a"), "b").discarded).toBeUndefined();
});

const PAIR = { peer: "a", successor: "b", isVoter: true, voters: 2 };

test("of two copies, the later one says how a replacement stands", () => {
  const history = [first];
  const changes = [
    { kind: "replace" },
    { kind: "replace", end: "cancelled" },
    { kind: "repair" },
    { kind: "repair", end: "finished" },
  ] as const;
  for (const change of changes) {
    const later = withIntent(history.at(-1) as Identity, { type: "succeed", ...PAIR, ...change });
    history.push(later);
    for (const { successions = [] } of history.flatMap((earlier) => merged(earlier, later))) {
      expect(successions.map(({ kind, end }) => ({ kind, end }))).toEqual([change]);
    }
  }
});

test("a record that an earlier version has rewritten supersedes that of an absent disk", () => {
  const begun = withIntent(first, { type: "succeed", ...PAIR, kind: "purge" });
  for (const { successions } of merged(begun, { ...begun, successions: [PAIR] })) expect(successions).toEqual([PAIR]);
});

test("a backup counts a peer and its successor as one voter, unless the replacement was cancelled", () => {
  const record = { ...PAIR, kind: "replace" } as const;
  expect(settledVoters({ voters: ["a", "b", "c", "d"] }, { successions: [record] })).toEqual(["a", "c", "d"]);
  expect(settledVoters({ voters: ["a", "b", "c"] }, { successions: [{ ...record, end: "cancelled" }] })).toHaveLength(
    3,
  );
});
