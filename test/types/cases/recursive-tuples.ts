// Unions of commands and queries with a recursive tuple.
import type { SupervisorOf } from "flotilla";
import { is } from "../machines.js";

type Sum = number | ["+", Sum, Sum];
type Add = { op: "add"; by: number };
type Evaluate = { op: "evaluate"; sum: Sum };
declare class Calculator {
  apply(command: Add): number;
  apply(command: Evaluate): number;
  apply(command: { op: "name" }): string;
  query(query: Add): number;
  query(query: Evaluate): number;
  query(query: { op: "name" }): string;
}

// case: variable
declare const s: SupervisorOf<Calculator>, input: Add | Evaluate;
is<number>()((await s.propose(input)).result);
is<number>()(await s.query(input));

// case: nested-literal
declare const s: SupervisorOf<Calculator>, adds: boolean;
is<number>()(await s.query(adds ? { op: "add", by: 1 } : { op: "evaluate", sum: ["+", 1, ["+", 2, 3]] }));
