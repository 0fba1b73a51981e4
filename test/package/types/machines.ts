import type { ApplyContext, DurableStateMachine, StateMachine, StateReader, StateWriter } from "flotilla";

export declare class Counter implements StateMachine<{ add: number }, number, "total", number> {
  constructor(options: { start: number; step?: number });
  apply(command: { add: number }): number;
  query(query: "total"): number;
  snapshot(): Uint8Array;
  restore(chunks: Iterable<Uint8Array>): void;
}

export declare class DurableCounter implements DurableStateMachine {
  readonly durable: true;
  constructor(options?: { start: number; step?: number });
  apply(command: { add: number }, context: ApplyContext, state: StateWriter): number;
  query(query: "total", state: StateReader): number;
}

/** It takes no options, and its answers depend on the query. */
export declare class Notes {
  apply(command: string): Record<string, unknown>;
  query(query: "count" | "last"): number | string;
  snapshot(): Uint8Array;
  restore(chunks: Iterable<Uint8Array>): void;
}

/** True if the types are the same. `any` is the same as no other. */
export type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
