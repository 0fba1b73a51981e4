import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import type { RaftRecord } from "../../../src/actors/recording/record.ts";
import { checkConformance } from "../../../src/tools/testing/conformance.ts";
import { type Conformance, explainRejection, type Rejection } from "../../../src/tools/testing/reference/check.ts";
import { RULES, type Rule } from "../../../src/tools/testing/reference/rules.ts";
import { ANYWHERE, FORBIDDEN_STEPS } from "./forbidden-steps.ts";
import { handMade, lateNews, twoVotes, withdrawnPreVote } from "./hand-made.ts";
import { recordSchedule } from "./recording.ts";
import { effectsOf, plantings } from "./tampering.ts";

const folder = new URL("../../../src/tools/testing/reference/", import.meta.url);
const SCHEDULES = Array.from({ length: 8 }, (_, seed) => recordSchedule(3, seed));

function rejectionOf(judgement: Conformance): Rejection {
  if (judgement.accepted) throw new Error(`accepted ${judgement.steps} steps`);
  return judgement.rejection;
}

describe("The reference", () => {
  it("imports only its own files, so it shares no code with the implementation that it checks", () => {
    const files = readdirSync(folder);
    expect(files).toContain("check.ts");
    for (const name of files) {
      const code = readFileSync(new URL(name, folder), "utf8");
      const specifiers = [...code.matchAll(/\b(?:from|import)\s*\(?\s*["']([^"']+)["']/g)].map(
        (match) => match[1] ?? "",
      );
      expect(
        specifiers.filter((specifier) => !/^\.\/[a-z-]+\.ts$/.test(specifier) || !files.includes(specifier.slice(2))),
      ).toEqual([]);
    }
  });

  it.each(SCHEDULES.map((records, seed) => [seed, records] as const))(
    "accepts the records of three peers under all kinds of faults (schedule %i)",
    (_seed, records) => {
      const judgement = checkConformance(records);
      expect(judgement.accepted || explainRejection(judgement.rejection)).toBe(true);
    },
  );

  it("accepts the records of five peers, and those of each peer alone", () => {
    const records = recordSchedule(5, 3);
    expect(checkConformance(records).accepted).toBe(true);
    for (const id of ["a", "b", "c", "d", "e"]) {
      expect(checkConformance(records.filter(({ start }) => start.options.id === id)).accepted).toBe(true);
    }
  });

  it.each(FORBIDDEN_STEPS.map(([what, rule, tamper, where]) => ({ what, rule, tamper, where })))(
    "rejects $what ($rule)",
    ({ rule, tamper, where }) => {
      const rejections: Rejection[] = [];
      for (const schedule of SCHEDULES) {
        const [planted] = plantings(schedule, tamper);
        if (planted === undefined) continue;
        const { records, peer, incarnation, step } = planted;
        const rejection = rejectionOf(checkConformance(records));
        expect(explainRejection(rejection)).toContain(`${rule}: ${RULES[rule]}`);
        if (where !== ANYWHERE) expect(rejection).toMatchObject({ peer, incarnation, step });
        rejections.push(rejection);
      }
      expect(rejections.length).toBeGreaterThan(0);
    },
  );
});

/** Returns the records with `record` replaced by `other`. */
function withOther(records: readonly RaftRecord[], record: RaftRecord, other: RaftRecord): RaftRecord[] {
  return records.map((each) => (each === record ? other : each));
}

it("The reference rejects an incarnation that does not start with the state that the previous one saved (restart)", () => {
  const records = SCHEDULES.flat();
  const record = records.find(({ start }) => start.stored.used && start.stored.hardState.votedFor === "a");
  if (record === undefined) throw new Error("no incarnation begins with a vote");
  const schedule = SCHEDULES.find((each) => each.includes(record)) ?? [];
  const { start } = record;
  const { id: peer, incarnation } = start.options;
  const hardState = { ...start.stored.hardState, votedFor: "b" };
  const tampered = { ...start, stored: { ...start.stored, hardState }, state: { ...start.state, votedFor: "b" } };
  const rejection = rejectionOf(checkConformance(withOther(schedule, record, { ...record, start: tampered })));
  expect(rejection).toMatchObject({ rule: "restart", peer, incarnation, step: undefined });
  expect(rejection.reason).toContain("a vote for b");
});

it("The reference accepts records in which one incarnation of a peer is missing", () => {
  let leftOut = 0;
  for (const schedule of SCHEDULES) {
    for (const record of schedule) {
      const { id, incarnation = 0 } = record.start.options;
      const isBetween = schedule.some(
        ({ start }) => start.options.id === id && start.options.incarnation === incarnation + 1,
      );
      if (incarnation < 2 || !isBetween) continue;
      const judgement = checkConformance(schedule.filter((other) => other !== record));
      expect(judgement.accepted || explainRejection(judgement.rejection)).toBe(true);
      leftOut++;
    }
  }
  expect(leftOut).toBeGreaterThan(0);
});

it("The reference ignores a vote that was neither sent nor saved because the thread ended first", () => {
  const [tampered, second] = twoVotes();
  const at = tampered.steps.findIndex((step) => effectsOf(step)?.save?.hardState?.votedFor === "a");
  expect(at).toBeGreaterThan(0);
  const truncated = { ...tampered, steps: tampered.steps.slice(0, at + 1) };
  const judgement = checkConformance([truncated, second]);
  expect(judgement.accepted || explainRejection(judgement.rejection)).toBe(true);
  // A vote that was sent counts, even if the disk does not have it.
  expect(rejectionOf(checkConformance([tampered, second])).rule).toBe("restart");
});

it("The reference ignores a late notice that a former process of the leader died", () => {
  const judgement = checkConformance([lateNews()]);
  expect(judgement.accepted || explainRejection(judgement.rejection)).toBe(true);
});

it.each([0, 1] as const)(
  "The reference accepts a peer in term %i that becomes a candidate and refuses a pre-vote for term 1",
  (currentTerm) => {
    const record = withdrawnPreVote(currentTerm);
    const refusals = record.steps.flatMap((step) =>
      (effectsOf(step)?.after ?? []).filter(({ message }) => message.type === "PreVoteReply" && !message.voteGranted),
    );
    expect(refusals).toMatchObject([{ to: "c", message: { term: currentTerm + 1, proposedTerm: 1 } }]);
    const judgement = checkConformance([record]);
    expect(judgement.accepted || explainRejection(judgement.rejection)).toBe(true);
  },
);

it("The reference rejects messages that depend on a save that never finished (sent)", () => {
  const [schedule = []] = SCHEDULES;
  const record = schedule.find(({ start }) => start.options.incarnation === 1);
  const at = record?.steps.findIndex((step) =>
    effectsOf(step)?.after.some(({ message }) => message.type === "AppendEntriesReply" && message.success),
  );
  if (record === undefined || at === undefined) throw new Error("nobody acknowledges anything");
  // The record ends during the save, and the peer is not restarted.
  const others = schedule.filter(({ start }) => start.options.id !== record.start.options.id);
  const { rule, peer, reason } = rejectionOf(
    checkConformance([...others, { ...record, steps: record.steps.slice(0, at + 1) }]),
  );
  expect(rule).toBe("sent");
  expect(peer).not.toBe(record.start.options.id);
  expect(reason).toMatch(/but the save that it waited for was never durable|which never sent it/);
  expect(checkConformance([...others, { ...record, steps: record.steps.slice(0, at + 1), isCut: true }]).accepted).toBe(
    true,
  );
});

it.each(handMade())("The reference rejects %s (%s)", (_what, rule, records) => {
  // If the violation needs several records, each of them alone is accepted.
  for (const record of records) expect(checkConformance([record]).accepted).toBe(records.length > 1);
  expect(rejectionOf(checkConformance(records)).rule).toBe(rule);
});

it("Every rule is broken by one of these tests", () => {
  const broken = new Set<Rule>([
    "restart",
    ...FORBIDDEN_STEPS.map(([, rule]) => rule),
    ...handMade().map(([, rule]) => rule),
  ]);
  expect(Object.keys(RULES).filter((rule) => !broken.has(rule as Rule))).toEqual([]);
});
