import { expect, it } from "vitest";
import { EntryKind, packEntries, stampBatch } from "../../../../../src/raft/entry.ts";
import { Calls } from "../../../../../src/tools/testing/simulator/checks/calls.ts";
import type { Subject } from "../../../../../src/tools/testing/simulator/checks/subject.ts";
import { subject } from "./subject.ts";

/** A process that has appended a command, and has applied the entries up to 3, the last of which is of term 2. */
function whoAppended(command: { readonly firstIndex: number; readonly term: number } | undefined): [Calls, Subject] {
  const calls = new Calls({ termOf: (index) => [0, 1, 1, 2][index] });
  const process = { ...subject(1), lastApplied: 3 };
  const packed = packEntries(EntryKind.command, [new Uint8Array([1])]);
  calls.takes(process, 7, { kind: "propose", firstId: 1, count: 1, packed, notifyAppended: false });
  if (command !== undefined) stampBatch(packed, { ...command, time: 0 });
  return [calls, process];
}

it.each([
  ["that was never appended must be answered", undefined, false],
  ["whose index is applied must be answered", { firstIndex: 3, term: 1 }, false],
  [
    "of an earlier term than the last applied entry must be answered, whatever its index",
    { firstIndex: 9, term: 1 },
    false,
  ],
  ["of the same term that is not applied yet may stay unanswered", { firstIndex: 4, term: 2 }, true],
])("a command %s", (_, command, isAnswered) => {
  const [calls, process] = whoAppended(command);
  expect(calls.areAnswered(new Set([process]))).toBe(isAnswered);
});

it("calls to a process that has died need no answer", () => {
  const [calls] = whoAppended(undefined);
  expect(calls.areAnswered(new Set())).toBe(true);
});

it("a command needs no second answer", () => {
  const [calls, process] = whoAppended({ firstIndex: 9, term: 1 });
  const error = { code: "ERR_SUPERSEDED", message: "", outcome: "not-applied" } as const;
  calls.replies(7, { kind: "refused", firstId: 1, count: 1, error });
  expect(calls.areAnswered(new Set([process]))).toBe(true);
});
