import type { QueryOptions } from "../../../cluster/client/call-options.ts";
import type { FeatureHost } from "../executor/feature-host.ts";
import { ask } from "../executor/store-reads.ts";
import { positionOf } from "../store/events/positions.ts";
import type { Consumer, EventPage } from "../store/protocol.ts";

/** The stored progress of a consumer. A running consumer stores it every quarter of its `leaseMs`. */
export interface ConsumerInfo {
  readonly name: string;
  /** The position of the last event that it has handled, for the option `after` of `events`. */
  readonly position: number;
  /** The position of the event that it must handle next, for `skipEvent`; undefined if it has handled all. */
  readonly next: number | undefined;
  /** How many events it has yet to handle. */
  readonly lag: number;
}

/** All consumers, in the order of their names. */
export async function readConsumers(
  session: FeatureHost["session"],
  options: QueryOptions = {},
): Promise<ConsumerInfo[]> {
  const consumers = await ask<Consumer[]>(session, { ask: "consumers" }, options);
  if (consumers.length === 0) return [];
  // This is read second, so that no lag is negative.
  const { last, gaps } = await ask<EventPage>(session, { ask: "events", after: undefined }, options);
  return consumers
    .map(({ name, position: handled }) => ({
      name,
      position: positionOf(gaps, handled),
      next: handled < last ? positionOf(gaps, handled + 1) : undefined,
      lag: last - handled,
    }))
    .sort((one, other) => (one.name < other.name ? -1 : 1));
}
