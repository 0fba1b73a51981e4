import type { TraceStep } from "../../cluster/monitoring/trace.ts";

/** Whether a step sends or receives a heartbeat, or the reply to one. */
export function isHeartbeat(step: TraceStep): boolean {
  if (step.kind !== "send" && step.kind !== "receive") return false;
  const { message } = step;
  if (message.type === "AppendEntries") return message.lastIndex === message.prevLogIndex;
  return message.type === "AppendEntriesReply" && message.success && message.matchIndex === message.prevLogIndex;
}
