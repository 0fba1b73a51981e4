import { expect, test } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { PeerFailures } from "../../../src/cluster/client/stall-cause.ts";

const VOTERS = ["p1", "p2", "p3"];
const error = new RaftError("ERR_GIVEN_UP", "apply hangs");

test("peers that were given up are the cause of a stall, unless a leader has a majority without them", () => {
  const failures = new PeerFailures();
  failures.note({ type: "given-up", peer: "p2", error });
  expect(failures.stallCause(VOTERS, true)).toBeUndefined();
  expect(failures.stallCause(VOTERS, false)?.message).toBe("p2 has failed: apply hangs");
  failures.note({ type: "given-up", peer: "p1", error });
  const cause = { code: "ERR_GIVEN_UP", message: "p1, p2 have failed: apply hangs", cause: error };
  expect(failures.stallCause(VOTERS, true)).toMatchObject(cause);
  for (const peer of VOTERS) failures.note({ type: "up", peer, incarnation: 2 });
  expect(failures.stallCause(VOTERS, false)).toBeUndefined();
});

test("a full disk is named before a peer that was given up", () => {
  const failures = new PeerFailures();
  failures.note({ type: "given-up", peer: "p1", error });
  failures.note({ type: "disk-full", peer: "p2", error: new RaftError("ERR_STORAGE_FULL", "no space") });
  expect(failures.stallCause(VOTERS, true)?.message).toBe("the disk of p2 is full: no space");
});

test("a majority is given up only after a start, and until one of those peers is up again", () => {
  const giveUp = (failures: PeerFailures, peer: string) => failures.note({ type: "given-up", peer, error });
  const starting = new PeerFailures();
  for (const peer of VOTERS) giveUp(starting, peer);
  expect(starting.givenUpCause(VOTERS)).toBeUndefined();

  const failures = new PeerFailures();
  for (const peer of VOTERS) failures.note({ type: "up", peer, incarnation: 1 });
  for (const peer of ["p1", "learner"]) giveUp(failures, peer);
  failures.note({ type: "disk-full", peer: "p3", error: new RaftError("ERR_STORAGE_FULL", "no space") });
  expect(failures.givenUpCause(VOTERS)).toBeUndefined();
  giveUp(failures, "p2");
  expect(failures.givenUpCause(VOTERS)).toMatchObject({ code: "ERR_GIVEN_UP", cause: error });
  failures.note({ type: "up", peer: "p1", incarnation: 2 });
  expect(failures.givenUpCause(VOTERS)).toBeUndefined();
});
