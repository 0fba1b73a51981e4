import { expect, it } from "vitest";
import type { Digest } from "../../../../src/actors/supervision/healing/comparison.ts";
import { judge } from "../../../../src/actors/supervision/healing/verdict.ts";

/** @param digests one letter for each peer: "-" is a skipped peer, and a capital a digest of a later entry. */
function judged(digests: string, voters = digests.length) {
  const digestOf = (letter: string): Digest =>
    letter === "-"
      ? { step: "skipped", reason: "down" }
      : { step: "done", index: letter < "a" ? 9 : 5, digest: letter };
  const all = new Map([...digests].map((letter, at) => [`p${at}`, digestOf(letter)]));
  return judge(all, [...all.keys()].slice(0, voters)).judged;
}

it.each([
  ["aaa", 3, "sound sound sound"],
  ["aba", 3, "sound diverged sound"],
  ["aa-", 3, "sound sound skipped"],
  ["aaB", 3, "sound sound skipped"],
  ["a--", 3, "skipped skipped skipped"],
  ["ab", 1, "sound diverged"],
  ["aab--", 5, "disputed disputed disputed skipped skipped"],
  // Learners outvote nobody.
  ["aabbb", 3, "sound sound diverged diverged diverged"],
])("the digests %s with %i voters are %s", (digests, voters, expected) => {
  expect(judged(digests, voters).map(({ outcome }) => outcome)).toEqual(expected.split(" "));
});

it("blames the state machine only if no majority can agree", () => {
  expect(judged("abc")[0]?.error?.message).toContain("not deterministic");
  expect(judged("ab-")[0]?.error?.message).toContain("too few voters");
});
