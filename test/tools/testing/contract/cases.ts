import { expect } from "vitest";
import type { Peer } from "../../../../src/actors/app/peer-handle.ts";
import type { ClusterEvent } from "../../../../src/cluster/monitoring/cluster-event.ts";
import type { ClusterOptions, TestCluster } from "../../../../src/tools/testing/index.ts";

/** A cluster of p1, p2 and p3, which are up, connected and up to date. It may have served other cases. */
export interface Fixture {
  readonly cluster: TestCluster;
  readonly leader: Peer;
  readonly follower: Peer;
  /** The events since the case began. */
  readonly events: readonly ClusterEvent[];
  /** Starts a cluster of the same kind, for a case that ends or breaks it. */
  start(options: ClusterOptions): Promise<TestCluster>;
}

/** A case for each member of a type. A member without one does not compile. */
export type Cases<Subject> = { readonly [Member in keyof Subject]-?: (fixture: Fixture) => Promise<void> };

export const PROBE = new URL("../fixtures/probe-machine.ts", import.meta.url);
export const IDS = ["p1", "p2", "p3"];
export const LOCAL = { consistency: "local" } as const;
export const RETRY = { retry: true };

export async function rejects(call: Promise<unknown>, code: string, more: object = {}): Promise<void> {
  await expect(call).rejects.toMatchObject({ name: "RaftError", code, ...more });
}

/** Collects a cluster's events from now on. */
export function record(cluster: TestCluster, options?: Parameters<TestCluster["events"]>[0]): ClusterEvent[] {
  const events: ClusterEvent[] = [];
  void (async () => {
    for await (const event of cluster.events(options)) events.push(event);
  })();
  return events;
}

/** Waits for a condition. Reading the counters lets time pass on either kind of cluster. */
export async function until(cluster: TestCluster, holds: () => boolean | Promise<boolean>): Promise<void> {
  do await cluster.counters();
  while (!(await holds()));
}

/** Expects exactly these events from the supervisor about a peer. */
export async function expectEvents(
  { cluster, events }: Pick<Fixture, "cluster" | "events">,
  { id }: Peer,
  expected: readonly object[],
): Promise<void> {
  const seen = () => events.filter(({ type, peer }) => peer === id && type !== "applied" && type !== "leader");
  await until(cluster, () => seen().length >= expected.length);
  expect(seen()).toMatchObject(expected);
}
