import { isUtf8 } from "node:buffer";
import { types } from "node:util";
import { equalBytes } from "../../../../base/bytes/bytes.ts";
import { crc32 } from "../../../../base/bytes/crc32.ts";
import { construct } from "../../../../machine/clock/command-clock.ts";
import { packTransient } from "../../../../machine/codec/codec.ts";
import { takeSnapshot } from "../../../../machine/contract/snapshots.ts";
import { restoreMachine } from "../../../../machine/state-field/restore.ts";
import type { StateMachine } from "../../../../machine/state-machine.ts";
import { compareOutcomes, type Mismatch } from "../../difference.ts";
import { Pulse } from "../pulse.ts";
import { alignedTo, decodeSnapshot, decompress, TOO_MANY_PATHS, withoutOrder } from "./snapshot-formats.ts";

/** A machine's whole state: its snapshot, or the entries of a durable one. */
export type StateImage = Uint8Array | readonly (readonly [key: string, value: unknown])[];

/** How to compare two snapshots whose bytes differ. */
export interface Tolerance {
  /** Whether items must be in the same order. A restored machine may rightly have them in another. */
  readonly isOrdered: boolean;
  /** Creates a machine that can restore the snapshots. */
  readonly createMachine: () => StateMachine;
}

/**
 * Takes a snapshot, with a fixed clock in case it records the time.
 * @param meanwhile called before the chunks are read.
 */
export function snapshotOf(machine: StateMachine, meanwhile?: () => void): Uint8Array {
  return Buffer.concat(chunksOf(machine, meanwhile));
}

/** Like `snapshotOf`, but keeps the chunks apart. */
export function chunksOf(machine: StateMachine, meanwhile?: () => void): Uint8Array[] {
  Pulse.current.progress();
  const chunks = construct(() => takeSnapshot(machine));
  meanwhile?.();
  return construct(() => [...chunks]);
}

export function checksumOf(image: StateImage): number {
  if (types.isUint8Array(image)) return crc32(image);
  return image.reduce((sum, entry) => crc32(packTransient(entry), sum), 0);
}

/**
 * How two states differ. Equal states need not have equal snapshots, so those in a known format are compared by content.
 * @param tolerance undefined if the bytes must be equal.
 * @returns undefined if the states are equal, or may be.
 */
export function compareImages(one: StateImage, other: StateImage, tolerance?: Tolerance): Mismatch | undefined {
  if (!types.isUint8Array(one) || !types.isUint8Array(other)) return compareValues(fieldsOf(one), fieldsOf(other));
  if (tolerance === undefined || equalBytes(one, other)) return compareValues(one, other);
  const [mine, theirs] = [decompress(one), decompress(other)];
  const [first, second] = [decodeSnapshot(mine), decodeSnapshot(theirs)];
  if (first !== undefined && second !== undefined) {
    if (first.value === TOO_MANY_PATHS || second.value === TOO_MANY_PATHS) return undefined;
    if (tolerance.isOrdered) return compareValues(first.value, second.value);
    if (withoutOrder(first.value) === withoutOrder(second.value)) return undefined;
    return compareValues(first.value, alignedTo(first.value, second.value));
  }
  const isText = isUtf8(mine) && isUtf8(theirs) && !mine.includes(0);
  const areAlike = isText && tolerance.isOrdered ? equalBytes : isPermutation;
  if (areAlike(mine, theirs)) return undefined;
  // A format may have several forms of one state, such as a journal and its folded form, and `restore` may choose one.
  const rewrite = (snapshot: Uint8Array) => decompress(restoredSnapshot(snapshot, tolerance.createMachine()));
  if (mine.length !== theirs.length && areAlike(rewrite(one), rewrite(other))) return undefined;
  return isText ? compareValues(mine.toString(), theirs.toString()) : compareValues(mine, theirs);
}

function fieldsOf(image: StateImage): unknown {
  return types.isUint8Array(image) ? image : Object.fromEntries(image);
}

function compareValues(one: unknown, other: unknown): Mismatch | undefined {
  const found = compareOutcomes({ result: one, threw: undefined }, { result: other, threw: undefined });
  const asState = (text: string) => text.replace(/^returned/, "has");
  return found && { ...found, one: asState(found.one), other: asState(found.other) };
}

/** Whether both have the same bytes in any order, as they do if only the order of their items differs. */
function isPermutation(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && equalBytes(Buffer.from(one).sort(), Buffer.from(other).sort());
}

/** The snapshot of a machine that was restored from `snapshot`; that one itself if the machine refuses it. */
function restoredSnapshot(snapshot: Uint8Array, machine: StateMachine): Uint8Array {
  try {
    construct(() => restoreMachine(machine, [new Uint8Array(snapshot)]));
    return snapshotOf(machine);
  } catch {
    return snapshot;
  }
}
