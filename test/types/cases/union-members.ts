// Unions of commands and queries with branded, recursive or private members.
import type { SupervisorOf } from "flotilla";
import { is } from "../machines.js";

declare class Money {
  private readonly cents: number;
  plus(other: Money): Money;
}
type Json = null | number | string | Json[] | { [key: string]: Json };
type FrozenJson = null | number | string | readonly FrozenJson[] | { readonly [key: string]: FrozenJson };
type UserId = string & { readonly brand: "user" };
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

// case: branded-string
declare const s: SupervisorOf<Counter<UserId>>, input: Add | Holding<UserId>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));

// case: branded-strings-in-a-list
declare const s: SupervisorOf<Counter<UserId[]>>, input: Add | Holding<UserId[]>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));

// case: json
declare const s: SupervisorOf<Counter<Json>>, input: Add | Holding<Json>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));

// case: readonly-json
declare const s: SupervisorOf<Counter<FrozenJson>>, input: Add | Holding<FrozenJson>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));

// case: private-member
declare const s: SupervisorOf<Counter<Money>>, input: Add | Holding<Money>;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));
