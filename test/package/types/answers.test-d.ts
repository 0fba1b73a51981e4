// The type of an answer for unions, generic methods and catch-all overloads, and on a union of clusters.
import type { Session, Supervisor, SupervisorOf } from "flotilla";
import type { TestCluster } from "flotilla/testing";
import type { Same } from "./machines.ts";

declare function typeOf<Actual>(value: Actual): { is<Expected>(isSame: Same<Actual, Expected>): void };

type Count = { op: "count" };
type Name = { op: "name"; id: number };
type Query = Count | Name;
type Answers = { count: number; name: string };
type Answer = number | string;
type Any = ReturnType<typeof JSON.parse>;

interface Plain {
  apply(command: Query): Answer;
  query(query: Query): Answer;
}
interface Generic {
  query<Q extends Query>(query: Q): Answers[Q["op"]];
}
interface CatchAll {
  apply(command: Query): Answer;
  query(query: Count): number;
  query(query: Name): string;
  query(query: Query): Answer;
}

declare const plain: SupervisorOf<Plain>;
declare const generic: SupervisorOf<Generic>;
declare const catchAll: SupervisorOf<CatchAll>;
declare const loose: SupervisorOf<Any>;
declare const untyped: TestCluster;
declare const query: Query;

typeOf(await plain.query({ op: "count" })).is<Answer>(true);
typeOf(await plain.query(query as Any)).is<Answer>(true);
typeOf(await plain.query(query as never)).is<Answer>(true);
typeOf(await generic.query({ op: "count" })).is<Answer>(true);
typeOf(await catchAll.query(query)).is<Answer>(true);
typeOf(await catchAll.query(query as Any)).is<Answer>(true);
typeOf(await catchAll.query(query as never)).is<Answer>(true);
typeOf(await catchAll.query<Count>({ op: "count" })).is<Count>(true);
typeOf(await catchAll.query<Any>({ op: "count" })).is<Any>(true);
typeOf(await loose.query(1)).is<unknown>(true);
export const narrowed: number[] = [await plain.query(query), await catchAll.query(query), await untyped.query(1)];

export const ask = <Q extends Query>(query: Q): Promise<Answers[Q["op"]]> => catchAll.query(query);
export const nameOf = <Id extends number>(id: Id): Promise<string> => catchAll.query({ op: "name", id });
export const erase = <M>(cluster: SupervisorOf<M>): [Supervisor, Session] => [cluster, cluster.session()];
// @ts-expect-error: another machine
export const asOther: SupervisorOf<{ apply(command: 1): 1; query(query: 1): 1 }> = plain;

declare const someUntyped: Supervisor | TestCluster;
declare const someTyped: typeof plain | typeof catchAll;
await someUntyped.alarm(1, 2);
await someTyped.alarm(query, query);
typeOf(await someTyped.query(query)).is<Answer>(true);
