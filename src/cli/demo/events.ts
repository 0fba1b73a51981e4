import { errorTagOf } from "../../base/errors/error-data.ts";
import { ordinal } from "../../base/quantities.ts";
import type { ClusterEvent } from "../../cluster/monitoring/cluster-event.ts";

/** The line that the demo prints for an event; undefined if it prints none. */
export function describe(event: ClusterEvent): string | undefined {
  switch (event.type) {
    case "up":
      return `${event.peer} is up, for the ${ordinal(event.incarnation)} time`;
    case "leader":
      return `${event.peer} leads in term ${event.term}`;
    case "crash":
      if (event.requested) return `${event.peer} is dead`;
      return problemIn(event) ?? `${event.peer} is dead, since its disk fails`;
    case "given-up":
      return problemIn(event) ?? `${event.peer} is no longer restarted, since its disk fails`;
    case "membership":
      return `${event.peer} was ${event.change}`;
    case "transfer":
      return `${event.peer} has transferred the leadership to ${event.to}`;
    case "repair":
      return `the repair of ${event.peer} ${{ started: "has started", done: "is done", failed: "has failed" }[event.stage]}`;
    default:
      return problemIn(event);
  }
}

/** Describes an event that no injected fault explains; undefined for all other events. */
export function problemIn(event: ClusterEvent): string | undefined {
  if ("error" in event && errorTagOf(event.error) === "injected") return undefined;
  switch (event.type) {
    case "crash":
      if (event.requested) return undefined;
      return `${event.peer} died unexpectedly: ${event.error?.message ?? "the reason is unknown"}`;
    case "given-up":
      return `${event.peer} was marked as failed: ${event.error.message}`;
    case "wedged":
      return `${event.peer}'s thread hangs and cannot be terminated`;
    default:
      return undefined;
  }
}
