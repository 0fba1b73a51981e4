import type { HeldFields } from "../../actors/app/fault-control.ts";
import type { TracedMessage } from "../../cluster/monitoring/trace.ts";
import { type AppendEntriesReply, type Message, NO_ROUND } from "../../raft/message.ts";

/** Whether a message refuses a request. */
export function isRefusal(message: TracedMessage | HeldFields<Message>): boolean {
  if ("voteGranted" in message) return !message.voteGranted;
  if (message.type === "AppendEntriesReply") return !message.success && !isNotice(message);
  if (message.type === "InstallSnapshotReply") return message.round === NO_ROUND && !message.installed;
  return message.type === "ReadIndexReply" && !message.granted;
}

/** Whether a reply answers a request of its own term, so that only the logs can be the reason for a rejection. */
export function answersCurrentTerm({ round }: AppendEntriesReply): boolean {
  return round !== NO_ROUND;
}

/** Whether a reply answers no request, and only wakes the leader; see `notifyLeader`. */
function isNotice({ success, round, prevLogIndex }: AppendEntriesReply): boolean {
  return !success && round === NO_ROUND && prevLogIndex === 0;
}
