import type { ClusterEvent } from "../../cluster/monitoring/cluster-event.ts";
import type { MessageType } from "../../raft/message.ts";
import type { Flight, Flow } from "./frame.ts";
import { isHeartbeat } from "./heartbeat.ts";
import { isRefusal } from "./refusal.ts";

/** The kind of each type of message. */
export const FLOWS: Readonly<Record<MessageType, Flow>> = {
  PreVote: "votes",
  PreVoteReply: "votes",
  RequestVote: "votes",
  RequestVoteReply: "votes",
  AppendEntries: "entries",
  AppendEntriesReply: "answers",
  InstallSnapshot: "snapshots",
  InstallSnapshotReply: "snapshots",
  ReadIndex: "reads",
  ReadIndexReply: "reads",
  TimeoutNow: "votes",
};

/** The messages that an event reports as sent. */
export function flightsOf(event: ClusterEvent): Flight[] {
  if (event.type !== "trace") return [];
  return event.steps.flatMap((step) => {
    if (step.kind !== "send") return [];
    const { at, to, message } = step;
    const label = isHeartbeat(step) ? "" : message.type;
    return [{ at, from: event.peer, to, flow: FLOWS[message.type], label, isRefusal: isRefusal(message) }];
  });
}
