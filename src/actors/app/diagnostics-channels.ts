import { channel, tracingChannel } from "node:diagnostics_channel";
import type { Proposed } from "../../cluster/client/call-options.ts";
import type { ClusterEvent } from "../../cluster/monitoring/cluster-event.ts";
import type { PeerId } from "../../raft/message.ts";

// The channels of node:diagnostics_channel that flotilla publishes on. diagnostics.ts has the types of their messages.

const events = channel("flotilla:event");
const proposals = tracingChannel<object>("flotilla:propose");

/** Publishes an event of a supervisor, if the channel has subscribers. */
export function publishEvent(supervisor: object, event: ClusterEvent): void {
  if (events.hasSubscribers) events.publish({ supervisor, event });
}

/** Whether the tracing channel has subscribers. */
export function isProposeTraced(): boolean {
  return proposals.hasSubscribers;
}

/** Calls `propose`, and publishes the start and the end of the call. */
export function tracePropose(
  propose: () => Promise<Proposed>,
  diagnostic: { readonly supervisor: object; readonly command: unknown; readonly peer: PeerId | undefined },
): Promise<Proposed> {
  return proposals.tracePromise(propose, diagnostic);
}
