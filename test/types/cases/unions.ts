// Unions of commands and queries whose members hold more than plain data.
import type { SupervisorOf } from "flotilla";
import { is } from "../machines.js";

declare class Money {
  readonly cents: number;
  plus(other: Money): Money;
}
type Add = { op: "add"; by: number };
type Holding<Value> = { op: "merge"; value: Value };
declare class Counter<Value> {
  apply(command: Add): number;
  apply(command: Holding<Value>): number;
  apply(command: { op: "name" }): string;
  query(query: Add): number;
  query(query: Holding<Value>): number;
  query(query: { op: "name" }): string;
}

// case: map
declare const s: SupervisorOf<Counter<Map<string, number>>>, input: Add | Holding<Map<string, number>>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));

// case: readonly-map
declare const s: SupervisorOf<Counter<ReadonlyMap<string, readonly number[]>>>, input: Add | Holding<ReadonlyMap<string, readonly number[]>>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));

// case: sets-in-a-list
declare const s: SupervisorOf<Counter<Set<string>[]>>, input: Add | Holding<Set<string>[]>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));

// case: pattern
declare const s: SupervisorOf<Counter<RegExp>>, input: Add | Holding<RegExp>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));

// case: array-buffer
declare const s: SupervisorOf<Counter<ArrayBuffer>>, input: Add | Holding<ArrayBuffer>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));

// case: error
declare const s: SupervisorOf<Counter<Error>>, input: Add | Holding<Error>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));

// case: class-with-methods
declare const s: SupervisorOf<Counter<Money>>, input: Add | Holding<Money>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));

// case: unknown
declare const s: SupervisorOf<Counter<unknown>>, input: Add | Holding<unknown>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));

// case: map-in-a-record
declare const s: SupervisorOf<Counter<Record<string, Map<string, Date>>>>, input: Add | Holding<Record<string, Map<string, Date>>>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));
