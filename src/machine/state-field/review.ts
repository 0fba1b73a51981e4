import { messageOf, unlessThrown } from "../../base/errors/thrown.ts";
import { isObject } from "../../base/is-object.ts";
import { hashOfOptions } from "../release/code-hash.ts";
import { versionNumber } from "../release/version-number.ts";
import type { AnyStateMachine, SimpleStateMachine, StateMachine } from "../state-machine.ts";
import { loadStoredState, type Maker, makerOf } from "./instances.ts";
import { keepTrial, type Migration, migrate, restoreUnmigrated } from "./restore.ts";
import { SnapshotDigest } from "./snapshot-digest.ts";
import type { ReadState } from "./stored-state.ts";
import { storesState } from "./stores-state.ts";

// A trial of `restoreMachine`, which finds what a new release would do wrong with the stored state. `restoreMachine` itself
// refuses none of that: only a cluster's start knows whether the release is new; see cluster/deploy/shape-check.ts.

/** Why a release should not start from a snapshot. Each text has advice. */
export interface Objections {
  /** What its `migrate` does wrong. */
  readonly toMigration: string | undefined;
  /** How its code would misread the state, after any migration. */
  readonly toShape: string | undefined;
}

const USES_CLOCK =
  "migrate() reads the clock or draws a random number, perhaps within a library or a constructor. " +
  "Each peer runs it when it loads the snapshot, so there is no time or secret that all would agree on. " +
  'Write a fixed date, such as `Date.parse("2030-01-31")`, or do that step in a command';
const RETURNS_STATE =
  "migrate() returns an object, which would be ignored. Assign the new state, as in `this.state = { ...this.state, total: 0 }`, " +
  "and return nothing";

/**
 * Restores and migrates a snapshot, and then gives the instance its initial state back. No other field can change.
 * @param machine an instance that has not been used.
 * @param read returns the machine's part of the snapshot.
 * @param version of the machine that has written it.
 * @returns undefined unless flotilla stores the machine's `state`; also if the trial throws, since the start then does too.
 */
export function reviewSnapshot(
  machine: AnyStateMachine,
  read: () => Iterable<Uint8Array>,
  version: number,
): Objections | undefined {
  const maker = makerOf(machine);
  if (maker === undefined || !storesState(machine)) return undefined;
  return unlessThrown(() => review(machine as StateMachine & SimpleStateMachine, maker, read(), version));
}

function review(
  machine: StateMachine & SimpleStateMachine,
  maker: Maker,
  chunks: Iterable<Uint8Array>,
  version: number,
): Objections {
  const { copyOf, findMisreading } = loadStoredState();
  const { Class, options } = maker;
  const initial = machine.state;
  try {
    // The restored state takes parts of this one.
    machine.state = copyOf(initial, Class);
    const digest = new SnapshotDigest();
    const read = restoreUnmigrated(machine, maker, digest.pass(chunks));
    const migration = migrate(machine, versionNumber(read?.header.version ?? version));
    const { state } = machine;
    keepTrial(machine, digest.finish(), state);
    machine.state = initial;
    const misreading = read && findMisreading(read, machine, Class, hashOfOptions(options));
    return {
      toMigration: migration && findMistake(migration, state),
      toShape: misreading ?? misfitOf(state, Class, read),
    };
  } finally {
    machine.state = initial;
  }
}

function misfitOf(state: unknown, Class: object, read: ReadState | undefined): string | undefined {
  try {
    return loadStoredState().findMisfit(state, Class, read);
  } catch (error) {
    return `the state could not be stored again: ${messageOf(error)}`;
  }
}

function findMistake({ returned, hasReadClockOrRandom }: Migration, state: unknown): string | undefined {
  if (hasReadClockOrRandom) return USES_CLOCK;
  return isObject(returned) && returned !== state ? RETURNS_STATE : undefined;
}
