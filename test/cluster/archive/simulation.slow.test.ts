import { expect, inject, test, vi } from "vitest";
import { seeds } from "../../built/seed.ts";
import { playSeed } from "./fixtures/random-run.ts";

vi.mock("node:zlib", async (actual) => (await import("./fixtures/instant-zlib.ts")).instantZlib(await actual()));

const CASES = [
  "a request is lost",
  "a response is lost",
  "a request is late",
  "a request is repeated",
  "a request arrives after a kill",
  "archived() resolves",
  "a deletion is refused",
  "a gap",
  "a takeover continues",
  "a takeover goes back",
  "a takeover fences twice",
  "a takeover loses to another",
  "a takeover replaces a busy writer",
  "a takeover replaces an idle writer",
  "an interrupted takeover is repeated",
  "a running writer finds a takeover",
  "a running copy stops archiving",
  "a start is refused",
  "the store is emptied",
  "a clock is ahead",
  "a clock is behind",
  "a time before the first base is refused",
  "an expired time is refused",
  "a time in a gap is refused",
  "an ambiguous time is refused",
  "a writer ends early",
  "the archive ends early",
  "retention leaves one base",
  "an idle archiver is silent",
];

test("every restore gives what the oracle expects, whatever befalls writers, takeovers and the store", async () => {
  const missing = new Set(CASES);
  const play = async (seed: number) => {
    for (const reached of await playSeed(seed)) missing.delete(reached);
  };
  const first = inject("seed");
  for (const seed of seeds(10, first)) await play(seed);
  // The rarest case occurs in one run of twenty.
  for (let more = 1; missing.size > 0 && more <= 400; more++) await play(first + 9 + more);
  expect([...missing]).toEqual([]);
}, 3_600_000);
