import { inspect, types } from "node:util";
import { crc32 } from "node:zlib";
import { decodeWithin, packTransient } from "../../../machine/codec.ts";
import { isDurable } from "../../../machine/load.ts";
import { acceptsEncoded, type EncodedMachine, restoresGradually } from "../../../machine/offers.ts";
import type {
  AnyStateMachine,
  ApplyContext,
  DurableStateMachine,
  Restoration,
  StateMachine,
  StateReader,
  StateWriter,
} from "../../../machine/state-machine.ts";
import { fingerprint } from "./fingerprint.ts";
import { expectThat, type Violation } from "./violation.ts";

/** How far apart, in entries, the states of replicas are compared. */
const COMPARE_EVERY = 32;

const WHY = "the machine is not deterministic, or its snapshots omit part of its state";

function describe(command: unknown): string {
  return inspect(command, { breakLength: Number.POSITIVE_INFINITY, maxStringLength: 100, maxArrayLength: 10 });
}

/** A watched machine, of either kind. */
export type WatchedMachine = WatchedInMemory | WatchedDurable;

/** A command that a machine was given. */
interface PassedCommand {
  /** Its checksum. */
  readonly command: number;
  readonly original: unknown;
}

/** The record of a command's first application by any replica. */
interface AppliedCommand {
  /** The checksum of the command. */
  readonly command: number;
  /** The checksum of its result. */
  readonly result: number;
  /** The index of the previous command. */
  readonly previous: number;
  /** The name of that replica. */
  readonly by: string;
}

/** The state machine of a run, and how strictly its replicas are compared. See `WorldOptions`. */
export interface CheckedMachines {
  readonly createMachine: () => AnyStateMachine;
  readonly reference?: AnyStateMachine;
  readonly compareResults?: boolean | undefined;
  readonly exactSnapshots?: boolean | undefined;
}

/** Compares the commands that replicas apply, their results, and the states that they lead to. */
export class States {
  readonly #applied = new Map<number, AppliedCommand>();
  readonly #hashes = new Map<number, { readonly hash: number; readonly by: string }>();
  readonly #comparesResults: boolean;
  readonly #report: (violation: unknown) => void;

  /**
   * @param report called with a violation before it is thrown, because the replica treats whatever a machine throws as
   * a result.
   */
  constructor(machines: CheckedMachines, report: (violation: unknown) => void) {
    this.#comparesResults = machines.compareResults ?? true;
    this.#report = report;
  }

  /**
   * Wraps a machine, to compare it with all others.
   * @param who the name of the machine in messages.
   * @param decodes whether the machine gets all commands decoded, even if it accepts them as bytes.
   */
  watch(machine: AnyStateMachine, who: string, { decodes = false } = {}): WatchedMachine {
    if (isDurable(machine)) return new WatchedDurable(machine, who, this);
    return new WatchedInMemory(machine, who, this, decodes);
  }

  /**
   * Checks State Machine Safety by content: each replica applies the same commands, each once, with the same results.
   */
  check(machine: Watched, index: number, { command, original }: PassedCommand, result: number): void {
    const { who: by, lastIndex, isRestored } = machine;
    const known = this.#applied.get(index);
    this.#try(() => {
      expectThat(index > lastIndex, "each entry once", () => `${by} applies entry ${index} after ${lastIndex}`);
      if (known === undefined) return;
      const isNext = isRestored ? known.previous <= lastIndex : known.previous === lastIndex;
      expectThat(isNext, "each entry once", () => {
        return `${by} applies entry ${index} after ${lastIndex}; ${known.by} has applied ${known.previous} between`;
      });
      expectThat(known.command === command, "state-machine safety", () => {
        return `${by} applies a different command at entry ${index} than ${known.by}`;
      });
      expectThat(!this.#comparesResults || known.result === result, "equal results", () => {
        return `${machine.origin} and ${known.by} produce different results at entry ${index}: ${WHY}. The command is ${describe(original)}`;
      });
    });
    if (known === undefined) this.#applied.set(index, { command, result, previous: lastIndex, by });
  }

  /** Checks that replicas have equal states before the same entry, including those restored from a snapshot. */
  compare(machine: Watched, before: number): void {
    const hash = machine.hash();
    const known = this.#hashes.get(before);
    if (known === undefined) this.#hashes.set(before, { hash, by: machine.who });
    this.#try(() =>
      expectThat(known === undefined || known.hash === hash, "equal state", () => {
        return `the states of ${machine.origin} and ${known?.by} before entry ${before} differ: ${WHY}`;
      }),
    );
  }

  #try(check: () => void): void {
    try {
      check();
    } catch (violation) {
      this.#report(violation as Violation);
      throw violation;
    }
  }
}

/**
 * The state machine of a replica. It forwards all calls, and compares commands, results and states with other replicas.
 */
export abstract class Watched {
  readonly who: string;
  readonly #states: States;
  /** The last command that was applied, or the last entry of the snapshot that replaced the state since. */
  lastIndex = 0;
  /** Whether the state comes from a snapshot, and no command was applied since. */
  isRestored = false;
  /** The last entry of the snapshot that the state began with; 0 if there was none. */
  #began = 0;
  /** The entry before which the state was last compared. */
  #comparedAt = 0;

  constructor(who: string, states: States) {
    this.who = who;
    this.#states = states;
  }

  /** A checksum of the state. */
  abstract hash(): number;
  abstract query(query: unknown): unknown;

  /** The state is about to be replaced by the snapshot that ends with this entry. */
  beginsAt(index: number): void {
    this.lastIndex = index;
    this.isRestored = true;
    this.#began = index;
    this.#comparedAt = 0;
  }

  /** The machine's name, with the snapshot that it began with, for messages. */
  get origin(): string {
    return this.#began === 0 ? this.who : `${this.who}, restored from the snapshot of entry ${this.#began},`;
  }

  protected watch(command: unknown, { index }: ApplyContext, apply: () => unknown): unknown {
    this.#compare(index);
    return this.#note(command, index, apply);
  }

  /** @param command decodes the command. It is called only if the machine accepts the command as bytes. */
  protected watchEncoded(command: () => unknown, { index }: ApplyContext, apply: () => unknown): unknown {
    this.#compare(index);
    let result: unknown;
    try {
      result = apply();
    } catch (error) {
      return this.#note(command(), index, () => {
        throw error;
      });
    }
    return result === undefined ? undefined : this.#note(command(), index, () => result);
  }

  #compare(index: number): void {
    const isDue = Math.floor(this.lastIndex / COMPARE_EVERY) < Math.floor(index / COMPARE_EVERY);
    // A command that the machine does not accept as bytes is passed a second time, decoded.
    if (!isDue || this.#comparedAt === index) return;
    this.#comparedAt = index;
    this.#states.compare(this, index);
  }

  #note(command: unknown, index: number, apply: () => unknown): unknown {
    // Hash the command first, since the machine may mutate it.
    const print = fingerprint(command);
    let outcome: { readonly result: unknown } | { readonly error: unknown };
    try {
      outcome = { result: apply() };
    } catch (error) {
      outcome = { error };
    }
    this.#states.check(
      this,
      index,
      { command: print, original: command },
      fingerprint("error" in outcome ? String(outcome.error) : outcome.result),
    );
    this.lastIndex = index;
    this.isRestored = false;
    if ("error" in outcome) throw outcome.error;
    return outcome.result;
  }
}

class WatchedInMemory extends Watched implements StateMachine {
  readonly #inner: StateMachine;
  readonly #encoded: EncodedMachine | undefined;
  readonly beginRestore?: () => Restoration;

  constructor(inner: StateMachine, who: string, states: States, decodes: boolean) {
    super(who, states);
    this.#inner = inner;
    this.#encoded = !decodes && acceptsEncoded(inner) ? inner : undefined;
    if (restoresGradually(inner)) this.beginRestore = () => inner.beginRestore();
  }

  get version(): number {
    return this.#inner.version ?? 0;
  }

  apply(command: unknown, context: ApplyContext): unknown {
    return this.watch(command, context, () => this.#inner.apply(command, context));
  }

  applyEncoded(bytes: Uint8Array, start: number, end: number, context: ApplyContext): unknown {
    const encoded = this.#encoded;
    if (encoded === undefined) return undefined;
    const decoded = () => decodeWithin(bytes, start, end);
    return this.watchEncoded(decoded, context, () => encoded.applyEncoded(bytes, start, end, context));
  }

  query(query: unknown): unknown {
    return this.#inner.query(query);
  }

  snapshot(): Uint8Array | Iterable<Uint8Array> {
    return this.#inner.snapshot();
  }

  restore(chunks: Iterable<Uint8Array>): void {
    this.#inner.restore(chunks);
  }

  hash(): number {
    const view = this.#inner.snapshot();
    let hash = 0;
    for (const chunk of types.isUint8Array(view) ? [view] : view) hash = crc32(chunk, hash);
    return hash;
  }
}

class WatchedDurable extends Watched implements DurableStateMachine {
  readonly durable = true;
  readonly #inner: DurableStateMachine;
  /** The state that the machine was opened with. */
  #state: StateReader | undefined;

  constructor(inner: DurableStateMachine, who: string, states: States) {
    super(who, states);
    this.#inner = inner;
  }

  get version(): number {
    return this.#inner.version ?? 0;
  }

  opened(state: StateReader, index: number): void {
    this.#state = state;
    if (index > 0) this.beginsAt(index);
    this.#inner.opened?.(state, index);
  }

  apply(command: unknown, context: ApplyContext, state: StateWriter): unknown {
    return this.watch(command, context, () => this.#inner.apply(command, context, state));
  }

  query(query: unknown, state = this.#state): unknown {
    return state === undefined ? undefined : this.#inner.query(query, state);
  }

  hash(): number {
    let hash = 0;
    for (const entry of this.#state?.entries() ?? []) hash = crc32(packTransient(entry), hash);
    return hash;
  }
}
