import { membersOf } from "../../../../raft/configurations.ts";
import type { Configuration, ConfigurationEntry } from "../../../../raft/entry.ts";
import { describeConfiguration, isSameConfiguration } from "../../reference/configuration.ts";
import type { Commits } from "./commits.ts";
import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/** Checks that a process with nothing left to save uses the last configuration on its disk (dissertation 4.1). */
export function checkConfiguration(subject: Subject): void {
  const { configuration } = subject.raft;
  expectSame(configuration, subject.image.configuration, `${nameOf(subject)} uses`, "its disk has");
}

/** Checks that a snapshot has the configuration that was committed at its index (§7). */
export function checkSnapshotConfiguration(
  subject: Subject,
  { index, configuration }: ConfigurationEntry,
  commits: Commits,
): void {
  expectSame(
    configuration,
    commits.configurationAt(index),
    `${nameOf(subject)} has a snapshot of entry ${index} with`,
    "the log there has",
  );
}

function expectSame(found: Configuration, expected: Configuration, who: string, instead: string): void {
  expectThat(found === expected || isSameConfiguration(found, expected), "configuration follows the log", () => {
    return `${who} ${describeConfiguration(found)}; ${instead} ${describeConfiguration(expected)}`;
  });
}

/** Checks that a process which campaigns is a voter, or does not know that its removal is committed (dissertation 4.2). */
export function checkEligible(subject: Subject): void {
  const { configuration, committedConfiguration } = subject.raft;
  const isRemovedIn = ({ removed = [] }: Configuration) => removed.includes(subject.id);
  const isLeaving = isRemovedIn(configuration) && !isRemovedIn(committedConfiguration);
  expectThat(configuration.voters.includes(subject.id) || isLeaving, "only voters campaign", () => {
    return `${nameOf(subject)} campaigns with ${describeConfiguration(configuration)}`;
  });
}

/** A leader's state just before it changed the membership. */
export interface BeforeChange {
  readonly configuration: Configuration;
  readonly commitIndex: number;
}

/**
 * Checks a change that a leader has just appended (dissertation 4.1, with the correction of 2015). Breaking these rules
 * loses entries only after a long series of further faults, so the check does not wait for that.
 */
export function checkChange(subject: Subject, before: BeforeChange, commits: Commits): void {
  const { configuration, currentTerm } = subject.raft;
  const change = () => `${nameOf(subject)} changes to ${describeConfiguration(configuration)}`;
  const isCommitted = isSameConfiguration(before.configuration, commits.configurationAt(before.commitIndex));
  expectThat(isCommitted, "one change at a time", () => `${change()}, but the previous change is not committed`);
  expectThat(commits.termOf(before.commitIndex) === currentTerm, "one change at a time", () => {
    return `${change()}, but has committed nothing of term ${currentTerm}`;
  });
  const members = membersOf(configuration);
  const former = commits.formerMembersAt(before.commitIndex);
  expectThat(
    configuration.voters.length > 0 &&
      new Set(members).size === members.length &&
      !members.some((id) => former.includes(id)),
    "valid members",
    () => `${change()}, which has no voter, or uses an id again`,
  );
}
