import { demandEligible } from "./membership.ts";
import { demand } from "./rules.ts";
import type { Server } from "./server.ts";
import type { Role, Shown } from "./trace.ts";

/** What a call permits a server to change. Anything omitted must not change. */
export interface Permits {
  /**
   * `new`: the election timer may have fired, so the server may begin a campaign. `ongoing`: it may continue one.
   * `invited`: its leader has sent TimeoutNow, so it may begin a term at once.
   */
  readonly campaign?: "new" | "ongoing" | "invited";
  /** Whether the server may become leader. */
  readonly election?: boolean;
  /** The candidate for which the server may vote. */
  readonly voteFor?: string | undefined;
  /** Why the server may become a follower without a new term. Undefined: it may not. */
  readonly stepDown?: string | undefined;
  /** The leaders that the server may follow now; undefined among them stands for none. */
  readonly leaders?: readonly (string | undefined)[];
  /** Checks a new commit index. Undefined: it must not change. */
  readonly commit?: (index: number) => void;
}

/**
 * UpdateTerm: before anything else, a server adopts a later term. It becomes a follower that has not voted in this
 * term.
 * @returns whether the term was later.
 */
export function updateTerm(server: Server, term: number): boolean {
  if (term <= server.currentTerm) return false;
  endLeadership(server);
  server.currentTerm = term;
  server.votedFor = undefined;
  server.leader = undefined;
  server.role = "follower";
  return true;
}

/**
 * Checks that the call permits the changes to a server's visible state, and applies them.
 * @param before the visible state before the call.
 * @param shown the visible state after it.
 */
export function adopt(server: Server, before: Shown, shown: Shown, permits: Permits): void {
  const { id, currentTerm } = server;
  demand(
    shown.currentTerm >= currentTerm,
    shown.currentTerm < before.currentTerm ? "monotonicTerm" : "updateTerm",
    () => `its term is ${shown.currentTerm}, but should be ${currentTerm}`,
  );
  if (shown.currentTerm > currentTerm) {
    demand(
      shown.role === "candidate" && shown.currentTerm === currentTerm + 1 && permits.campaign !== undefined,
      "timeout",
      () => `a ${server.role} of term ${currentTerm} is a ${shown.role} in term ${shown.currentTerm}`,
    );
    becomeCandidate(server, permits);
  }
  if (shown.votedFor !== server.votedFor) {
    demand(
      server.votedFor === undefined,
      "oneVote",
      () => `${id} has voted for ${server.votedFor} in term ${server.currentTerm}, and now for ${shown.votedFor}`,
    );
    demand(
      shown.votedFor !== undefined && shown.votedFor === permits.voteFor,
      "oneVote",
      () =>
        `${id} votes for ${shown.votedFor} in term ${server.currentTerm}; the permitted candidate is ${permits.voteFor}`,
    );
    server.votedFor = shown.votedFor;
  }
  if (shown.role !== server.role) changeRole(server, shown.role, permits);
  if (shown.leader !== server.leader) followLeader(server, shown.leader, permits);
  if (shown.commitIndex !== server.commitIndex) commit(server, shown.commitIndex, permits);
  if (server.leadership !== undefined) server.leadership.commitIndex = server.commitIndex;
}

/**
 * Timeout(i), refined by PreVote: a pre-candidate with the pre-votes of a majority begins a new term. So does the target
 * of a leadership transfer, without them (dissertation 3.10).
 */
function becomeCandidate(server: Server, permits: Permits): void {
  server.isInvited = permits.campaign === "invited";
  if (server.isInvited) demandEligible(server);
  else if (server.role !== "pre-candidate") campaign(server, permits);
  const { preVotes, currentTerm } = server;
  demand(
    server.isInvited || server.isMajority(preVotes.keys()),
    "preVote",
    () => `it campaigns in term ${currentTerm + 1} with the pre-votes of ${[...preVotes.keys()].join(", ")} alone`,
  );
  server.currentTerm++;
  server.votedFor = server.id;
  server.leader = undefined;
  server.role = "candidate";
  server.votesGranted = new Set();
}

/** The server becomes a pre-candidate. */
function campaign(server: Server, permits: Permits): void {
  demand(
    permits.campaign === "new" && server.role !== "leader",
    "timeout",
    () => `a ${server.role} campaigns, but none of its timers can have fired`,
  );
  demandEligible(server);
  server.role = "pre-candidate";
  server.leader = undefined;
  server.preVotes = new Map([[server.id, Number.POSITIVE_INFINITY]]);
}

function changeRole(server: Server, role: Role, permits: Permits): void {
  const { currentTerm, votesGranted } = server;
  switch (role) {
    case "pre-candidate":
      campaign(server, permits);
      return;
    case "candidate":
      demand(false, "roles", () => `a ${server.role} is a candidate, still in term ${currentTerm}`);
      return;
    case "leader":
      demand(
        server.role === "candidate" && permits.election === true,
        "roles",
        () => `a ${server.role} of term ${currentTerm} leads`,
      );
      demand(
        server.isMajority(votesGranted),
        "majorityOfVotes",
        () => `it leads in term ${currentTerm} with the votes of ${[...votesGranted].join(", ") || "nobody"}`,
      );
      becomeLeader(server);
      return;
    case "follower":
      demand(
        permits.stepDown !== undefined,
        "roles",
        () => `a ${server.role} of term ${currentTerm} is a follower for no reason`,
      );
      endLeadership(server);
      server.role = "follower";
      server.leader = undefined;
  }
}

/** BecomeLeader(i). The new leader appends a no-op. */
function becomeLeader(server: Server): void {
  server.role = "leader";
  server.leader = server.id;
  server.append({ term: server.currentTerm, value: 0 });
  server.leadership = {
    term: server.currentTerm,
    log: server.log,
    commitIndex: server.commitIndex,
    matchIndex: new Map(),
    ackedRound: new Map(),
    sentRounds: [],
    configurations: [server.log.configuration],
    transferUntil: undefined,
    hasSentTimeoutNow: false,
  };
}

function endLeadership(server: Server): void {
  const { leadership } = server;
  if (leadership === undefined) return;
  leadership.log = server.log.copy();
  server.ended.push(leadership);
  server.leadership = undefined;
}

function followLeader(server: Server, leader: string | undefined, { leaders = [] }: Permits): void {
  demand(
    leaders.includes(leader),
    "leaderKnown",
    () => `its leader in term ${server.currentTerm} changes from ${server.leader ?? "nobody"} to ${leader ?? "nobody"}`,
  );
  server.leader = leader;
}

function commit(server: Server, index: number, permits: Permits): void {
  const { commitIndex, log } = server;
  demand(index > commitIndex, "monotonicCommit", () => `its commitIndex falls from ${commitIndex} to ${index}`);
  demand(
    permits.commit !== undefined,
    server.role === "leader" ? "leaderCommit" : "followerCommit",
    () => `a ${server.role} says that ${index} is committed, but has received nothing that proves it`,
  );
  permits.commit(index);
  demand(index <= log.lastIndex, "followerCommit", () => `${index} is committed, but its log ends at ${log.lastIndex}`);
  server.commitIndex = index;
}
