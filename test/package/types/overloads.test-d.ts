// The overloads of `apply` and `query` decide the type of each result and answer.
import { type ApplyContext, type StateReader, Supervisor, type SupervisorOf } from "flotilla";
import { Host } from "flotilla/hosts";
import { simulateCluster, spawnCluster, type TestCluster } from "flotilla/testing";
import type { Same } from "./machines.ts";

declare function typeOf<Actual>(value: Actual): { is<Expected>(isSame: Same<Actual, Expected>): void };

declare class Seats {
  apply(command: { op: "book"; seats: number[]; note?: string }, context: ApplyContext): boolean;
  apply(command: { op: "expire" }, context: ApplyContext): { left: number };
  apply(command: { op: "clear" }): undefined;
  query(query: "free"): number;
  query(query: { seat: number }): string | undefined;
  query(query: ["row", number]): string[];
  snapshot(): Uint8Array;
  restore(chunks: Iterable<Uint8Array>): void;
}

const machine = "./seats.ts";
const seats = await Supervisor.start<typeof Seats>({ machine });
const simulated = await simulateCluster({ machine: Seats });
const clusters = [
  seats,
  simulated,
  await spawnCluster<typeof Seats>({ machine }),
  await Supervisor.start<typeof Seats>({ machine, directory: "data", attach: true }),
  await Host.start<typeof Seats>({ machine, etcd: { hosts: ["127.0.0.1:2379"], prefix: "app/" } }),
] as const;

for (const cluster of clusters) {
  typeOf((await cluster.propose({ op: "book", seats: [1, 2] })).result).is<boolean>(true);
  typeOf((await cluster.propose({ op: "clear" }, { timeoutMs: 1 })).result).is<undefined>(true);
  typeOf(await cluster.query("free")).is<number>(true);
  typeOf(await cluster.query({ seat: 1 })).is<string | undefined>(true);
  typeOf(await cluster.query(["row", 1])).is<string[]>(true);
  typeOf(cluster.watch("free")).is<AsyncGenerator<number, void, undefined>>(true);
  await cluster.alarm("free", { op: "expire" }, { hasMore: ({ left }) => left > 0 });
  const session = cluster.session();
  typeOf((await session.propose({ op: "book", seats: [] })).result).is<boolean>(true);
  typeOf(await session.query("free")).is<number>(true);
  typeOf((await session.read("free")).answer).is<number>(true);
}
typeOf(await seats.peer("p1").query("free")).is<number>(true);
await simulated.one({ op: "expire" }, 3);
await simulated.begin("p1", { op: "expire" });
export const untyped: [Supervisor, TestCluster] = [seats, simulated];

declare const either: "free" | ["row", number];
declare const op: "expire" | "clear";
const larger = { seat: 1, row: 2 };
typeOf(await seats.query(either)).is<number | string[]>(true);
typeOf((await seats.propose({ op })).result).is<boolean | { left: number } | undefined>(true);
typeOf(await seats.query(larger)).is<string | undefined>(true);
typeOf(await seats.query(JSON.parse(""))).is<string[]>(true);
typeOf(await seats.query<Date>("free")).is<Date>(true);
export const narrowed: string = await seats.query({ seat: 1 });

// @ts-expect-error: a wrong query
await seats.query("fre");
// @ts-expect-error: a misspelt optional property
await seats.propose({ op: "book", seats: [1], not: "aisle" });
// @ts-expect-error: the answer to another query
export const wrong: string = await seats.query("free");

// The guide to state machines shows this method.
class Hall {
  state = { guests: new Map<number, string>() };
  query(query: "free"): number;
  query(query: { seat: number }): string | undefined;
  query(query: "free" | { seat: number }) {
    return query === "free" ? 100 - this.state.guests.size : this.state.guests.get(query.seat);
  }
}
declare const hall: SupervisorOf<Hall>;
typeOf(await hall.query("free")).is<number>(true);

// The last overload wins if it fits, and otherwise the first that does. One without parameters takes only `undefined`.
declare const ordered: SupervisorOf<{
  query(): string[];
  query(key: "size", state: StateReader): number;
  query<Key extends 1 | 2>(key: Key): [Key];
  query(key: string, state: StateReader): string;
}>;
typeOf(await ordered.query(undefined)).is<string[]>(true);
typeOf(await ordered.query("size")).is<string>(true);
typeOf(await ordered.query(1)).is<[1 | 2]>(true);
typeOf(await ordered.query("other")).is<string>(true);

declare const many: SupervisorOf<{
  query(query: 1): "1";
  query(query: 2): "2";
  query(query: 3): "3";
  query(query: 4): "4";
  query(query: 5): "5";
  query(query: 6): "6";
  query(query: 7): "7";
  query(query: 8): "8";
  query(query: 9): "9";
  query(query: 10): "10";
  query(query: 11): "11";
  query(query: 12): "12";
  query(query: 13): "13";
  query(query: 14): "14";
  query(query: 15): "15";
  query(query: 16): "16";
  query(query: 17): "17";
  query(query: 18): "18";
  query(query: 19): "19";
  query(query: 20): "20";
  query(query: 21): "21";
  query(query: 22): "22";
  query(query: 23): "23";
  query(query: 24): "24";
}>;
typeOf(await Promise.all([many.query(1), many.query(16), many.query(24)])).is<["1", "16", "24"]>(true);

// A literal skips an overload that lacks one of its properties, at any depth.
declare const detailed: SupervisorOf<{
  apply(command: { id: number }): number;
  apply(command: { id: number; full: true }): string;
  query(query: { id: number }): number;
  query(query: { id: number; full: true }): string;
  query(query: { where: { id: number } }): number[];
  query(query: { where: { id: number; full: true } }): string[];
}>;
typeOf(await detailed.query({ id: 1 })).is<number>(true);
typeOf(await detailed.query({ id: 1, full: true })).is<string>(true);
typeOf(await detailed.query({ where: { id: 1, full: true } })).is<string[]>(true);
await detailed.alarm({ id: 1 }, { id: 1, full: true }, { hasMore: (result) => result.length > 0 });

// A type parameter chooses by its constraint.
export const guestOf = async <Query extends { seat: number }>(query: Query) => (await hall.query(query))?.toUpperCase();
