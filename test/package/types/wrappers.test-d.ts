// Wrappers, mocks and casts compile whether or not a machine has overloads.
import type { Session, SessionOf, Supervisor, SupervisorOf, TypedCalls, TypedWatches } from "flotilla";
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
const forward = <M>(cluster: SupervisorOf<M>, query: Parameters<TypedCalls<M>["query"]>[0]) => cluster.query(query);
typeOf(await forward(plain, query)).is<Answer>(true);
const cast = <M>(cluster: TypedCalls<M>) => cluster.query(query as Any);
typeOf(await cast<Plain>(plain)).is<Answer>(true);
export const erase = <M>(cluster: SupervisorOf<M>): [Supervisor, Session] => [cluster, cluster.session()];
export const alarmOf =
  <M>(cluster: TypedWatches<M>): TypedWatches<M>["alarm"] =>
  (query, command, options) =>
    cluster.alarm(query, command, options);

export const sameReturn: Same<ReturnType<typeof catchAll.query>, Promise<unknown>> = true;
export const sameInstantiation: Same<ReturnType<typeof catchAll.query<number>>, Promise<number>> = true;
export const sameParameter: Same<Parameters<typeof catchAll.query>[0], Query> = true;

declare const extended: SupervisorOf<Plain & { total: number }>;
export const asPlain: SupervisorOf<Plain>[] = [catchAll, extended, loose];
export const asOverloaded: SupervisorOf<CatchAll>[] = [plain, loose];
export const asExtended: typeof extended = plain;
export const asWide: SupervisorOf<{ apply(command: unknown): unknown; query(query: unknown): unknown }>[] = [
  plain,
  catchAll,
];
export const session: SessionOf<Plain> = catchAll.session();
export const asFunction: (query: Query) => Promise<Answer> = catchAll.query;
// @ts-expect-error: another machine
export const asOther: SupervisorOf<{ apply(command: 1): 1; query(query: 1): 1 }> = plain;

plain.query = async () => 1;
catchAll.query = async (query: Query) => (query.op === "count" ? 1 : "ada");
catchAll.alarm = (query, command, options) => plain.alarm(query, command, options);
export const spy: Pick<TestCluster, "propose" | "query" | "watch"> = {
  propose: (command, options) => untyped.propose(command, options),
  query: (query) => untyped.query(query),
  watch: (query, options) => untyped.watch(query, options),
};

export class Forwarder<M> implements Pick<TypedCalls<M>, "query"> {
  declare readonly inner: TypedCalls<M>;
  query<T>(query: Parameters<TypedCalls<M>["query"]>[0]): Promise<T> {
    return this.inner.query<T>(query);
  }
}
export const bound = <M>(cluster: SupervisorOf<M>): TypedCalls<M>["query"] => cluster.query.bind(cluster);
export const stub = <M>(): Pick<SupervisorOf<M>, "query"> => ({ query: async () => 1 });
export const awaited = async <M>(cluster: TypedCalls<M>) => (await cluster.propose(query as Any)).index;

declare const someUntyped: Supervisor | TestCluster;
declare const someTyped: typeof plain | typeof catchAll;
await someUntyped.alarm(1, 2);
await someTyped.alarm(query, query);
typeOf(await someTyped.query(query)).is<Answer>(true);
