import type { Message } from "../../../../raft/message.ts";
import { nameOf, type Subject } from "./subject.ts";
import { expectThat } from "./violation.ts";

/**
 * Checks that a peer acknowledges only what is on its disk. Figure 2, persistent state: "Updated on stable storage
 * before responding to RPCs". `Votes` checks the same for votes.
 */
export function checkAnswer(subject: Subject, message: Message): void {
  const { image } = subject;
  switch (message.type) {
    case "AppendEntriesReply":
      if (!message.success) break;
      // In the same iteration, a leader of a later term may have replaced the entries before they were written.
      expectThat(
        message.matchIndex <= image.lastIndex || message.term < image.currentTerm,
        "persist before you answer",
        () => {
          return `${nameOf(subject)} acknowledges entry ${message.matchIndex}; its disk holds ${image.lastIndex}`;
        },
      );
      break;
    case "InstallSnapshotReply":
      if (!message.installed) break;
      expectThat(message.lastIncludedIndex <= image.lastIndex, "persist before you answer", () => {
        return `${nameOf(subject)} acknowledges a snapshot of ${message.lastIncludedIndex}; its disk ends with ${image.lastIndex}`;
      });
      break;
    case "PreVote":
    case "PreVoteReply":
      return;
  }
  expectThat(message.term <= image.currentTerm, "persist before you answer", () => {
    return `${nameOf(subject)} sends a message in term ${message.term}; its disk has term ${image.currentTerm}`;
  });
}
