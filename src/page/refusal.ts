import type { TracedMessage } from "../monitoring/trace.ts";
import { type AppendEntriesReply, NO_ROUND } from "../raft/message.ts";

/** Whether a message refuses a request. */
export function isRefusal(message: TracedMessage): boolean {
  if ("voteGranted" in message) return !message.voteGranted;
  if (message.type === "AppendEntriesReply") return !message.success && !isNotice(message);
  if (message.type === "InstallSnapshotReply") return message.round === NO_ROUND && !message.installed;
  return message.type === "ReadIndexReply" && !message.granted;
}

/** Whether a reply answers no request, and only wakes the leader; see `notifyLeader`. */
function isNotice({ success, round, prevLogIndex }: AppendEntriesReply): boolean {
  return !success && round === NO_ROUND && prevLogIndex === 0;
}
