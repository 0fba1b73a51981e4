import type { LabEvent } from "../events.ts";
import { endOf, type Operation, type Write } from "./operation.ts";

/** A shorter value may occur in any command. */
const MIN_LENGTH = 3;

/**
 * Where the writes of a key are in the log. Commands have the student's own shape, so a write is recognized by the text of
 * its value. That is a guess, which may name a failure but never decides a test.
 */
export class CommittedWrites {
  /** Whether the commands show the values. If not, no write is found. */
  readonly isLegible: boolean;
  /** The writes that were committed, in the order of their first indexes. */
  readonly inOrder: readonly Write[];
  /** For each index from 1, the position of the event in which it was first applied. */
  readonly #positions: number[] = [];
  readonly #started: string[] = [];
  readonly #indexes = new Map<Write, number[]>();

  constructor(writes: readonly Write[], events: readonly LabEvent[]) {
    const log: string[] = [];
    for (const [position, event] of events.entries()) {
      if (event.kind === "start") this.#started.push(JSON.stringify(event.command));
      if (event.kind !== "apply" || event.index <= log.length) continue;
      log.push(JSON.stringify(event.command) ?? "");
      this.#positions.push(position);
    }
    this.isLegible =
      writes.every(({ value }) => value.length >= MIN_LENGTH) &&
      (this.#started.length === 0 || writes.some((write) => this.wasStarted(write)));
    for (const write of this.isLegible ? writes : []) {
      const before = this.indexAt(write.began.position);
      const indexes = log.flatMap((command, at) => (at >= before && command.includes(write.value) ? [at + 1] : []));
      if (indexes.length > 0) this.#indexes.set(write, indexes);
    }
    this.inOrder = [...this.#indexes.keys()].sort((one, other) => this.firstOf(one) - this.firstOf(other));
  }

  /** The last index that was applied anywhere before an event. */
  indexAt(position: number): number {
    return this.#positions.findLastIndex((applied) => applied < position) + 1;
  }

  indexesOf(write: Write): readonly number[] {
    return this.#indexes.get(write) ?? [];
  }

  /** Infinity if the write is in no log. */
  firstOf(write: Write): number {
    return this.indexesOf(write)[0] ?? Number.POSITIVE_INFINITY;
  }

  wasStarted({ value }: Write): boolean {
    return this.#started.some((command) => command.includes(value));
  }

  /** Whether a get has returned a value that the log gave its key at some time during the get. */
  explains(get: Operation): boolean {
    const [from, to] = [this.indexAt(get.began.position), this.indexAt(endOf(get))];
    let value = "";
    for (const write of this.inOrder) {
      const index = this.firstOf(write);
      if (index > to || (index > from && value === get.output)) break;
      value = write.op === "put" ? write.value : value + write.value;
    }
    return value === get.output;
  }
}
