import type { ClusterEvent } from "../../cluster/monitoring/cluster-event.ts";

/** The line that the demo prints for an event; undefined if it prints none. */
export function describe(event: ClusterEvent): string | undefined {
  switch (event.type) {
    case "up":
      return `${event.peer} is up, for the ${ordinal(event.incarnation)} time`;
    case "leader":
      return `${event.peer} leads in term ${event.term}`;
    case "crash":
      return event.requested ? `${event.peer} is dead` : problemIn(event);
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

/** Describes an event that none of the script's faults explains; undefined for all other events. */
export function problemIn(event: ClusterEvent): string | undefined {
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

function ordinal(count: number): string {
  const teens = count % 100 >= 11 && count % 100 <= 13;
  const ending = teens ? undefined : ["st", "nd", "rd"][(count % 10) - 1];
  return `${count}${ending ?? "th"}`;
}
