import { endSave } from "./disk.ts";
import { takeEffects } from "./effects.ts";
import { demandMajority } from "./leader.ts";
import { mustRetire, reconfigure } from "./membership.ts";
import { eachEntry, type PlainLog } from "./plain-log.ts";
import { addRead, demandLease } from "./reads.ts";
import { receive } from "./receive.ts";
import { demand } from "./rules.ts";
import { Server } from "./server.ts";
import { completeSnapshot } from "./snapshots.ts";
import type { Appended, RaftCall, Shown, Start, Step } from "./trace.ts";
import { beginTransfer, endTransfer, permitGivingUp } from "./transfer.ts";
import { adopt, type Permits } from "./transitions.ts";

/** Follows one incarnation of a server step by step, and throws `Forbidden` at the first step that is not permitted. */
export class ReferenceIncarnation {
  readonly server: Server;
  #shown: Shown;

  /** @param log the log that the previous incarnation left, if it is known. */
  constructor(start: Start, log?: PlainLog) {
    this.server = new Server(start, log);
    this.#shown = start.state;
    const { server } = this;
    const { role, currentTerm, votedFor, leader, commitIndex, lastIndex } = start.state;
    demand(
      role === "follower" &&
        leader === undefined &&
        currentTerm === server.currentTerm &&
        votedFor === server.votedFor &&
        commitIndex === server.commitIndex &&
        lastIndex === server.log.lastIndex,
      "restart",
      () => `it begins as a ${role} of term ${currentTerm}, with ${commitIndex} of ${lastIndex} committed`,
    );
  }

  take({ call, changed, threw }: Step): void {
    const { server } = this;
    const before = this.#shown;
    const shown = { ...before, ...changed };
    this.#shown = shown;
    if (threw !== undefined) {
      demand(!threw.startsWith("InvariantError"), "invariant", () => threw);
      return;
    }
    if ("now" in call) server.clock = Math.max(server.clock, call.now);
    demand(
      server.saving === undefined || call.kind === "saved",
      "persistFirst",
      () => `${call.kind} before the save is durable`,
    );
    adopt(server, before, shown, permitsOf(server, call, shown));
    const isElected = server.role === "leader" && before.role !== "leader";
    demand(
      shown.lastIndex === server.log.lastIndex,
      isElected ? "noop" : server.role === "leader" ? "appendOnly" : "conflict",
      () => `its log ends at ${shown.lastIndex}, but should end at ${server.log.lastIndex}`,
    );
    noteAsked(server);
  }
}

/** The changes of role, vote, leader and commit index that a call permits. All its other changes are applied here. */
function permitsOf(server: Server, call: RaftCall, shown: Shown): Permits {
  switch (call.kind) {
    case "step":
      return receive(server, call, shown);
    case "advance":
      // Dissertation 6.2: a leader that has lost contact with a majority steps down.
      if (server.role === "leader") return { stepDown: "it has lost touch", leaders: [undefined] };
      server.endPreVotes(call.now);
      return { campaign: "new", leaders: [undefined] };
    case "propose":
      if (call.returned !== undefined) appendCommands(server, call.digests, call.returned);
      return {};
    case "changeMembership":
      if (typeof call.returned !== "object") return {};
      demandAppendable(server, call.returned);
      server.append({ term: server.currentTerm, value: undefined, configuration: reconfigure(server, call.change) });
      // The new configuration decides at once what a majority is.
      return { commit: (index) => demandMajority(server, index) };
    case "transferLeadership":
      if (call.returned === undefined) beginTransfer(server, call.to, call.now);
      return {};
    case "read":
      if (call.returned !== true) return {};
      if (server.role === "leader") addRead(server, server.id, call.id);
      else server.forwardedReads.set(call.id, server.iteration);
      return {};
    case "leaseIndex":
      if (call.returned !== undefined) demandLease(server, call.returned, call.now);
      return {};
    case "completeSnapshot":
      completeSnapshot(server, call.info);
      return {};
    case "saved":
      endSave(server);
      // The server's own vote and its own copies of entries count as soon as they are durable.
      if (server.role === "candidate" && server.durable.votedFor === server.id) server.votesGranted.add(server.id);
      return { election: true, commit: (index) => demandMajority(server, index) };
    case "peerDied":
      permitGivingUp(server);
      if (server.leader !== call.peer || server.leaderIncarnation !== call.incarnation) return {};
      server.lastLeaderContact = Number.NEGATIVE_INFINITY;
      return { leaders: [undefined] };
    case "effects":
      takeEffects(server, call.returned);
      if (!mustRetire(server)) return {};
      demand(shown.role === "follower", "retire", () => "it still leads, but its removal is committed");
      return { stepDown: "it is removed" };
    case "stageChunk":
    case "unreachable":
      return {};
  }
}

/** ClientRequest(i, v): a leader appends commands to its log. */
function appendCommands(server: Server, digests: Uint8Array, appended: Appended): void {
  demandAppendable(server, appended);
  eachEntry([{ ...appended, digests }], (_index, entry) => server.append(entry));
}

function demandAppendable(server: Server, { firstIndex, term }: Appended): void {
  const { role, currentTerm, log } = server;
  demand(
    role === "leader" && term === currentTerm && firstIndex === log.lastIndex + 1,
    "clientRequest",
    () => `a ${role} of term ${currentTerm} appends at ${firstIndex} in term ${term} after ${log.lastIndex}`,
  );
  endTransfer(server);
}

/** Records the vote request that the server may send in its current role. */
function noteAsked({ role, currentTerm, log, asked, isInvited }: Server): void {
  if (role !== "pre-candidate" && role !== "candidate") return;
  const last = { lastLogIndex: log.lastIndex, lastLogTerm: log.lastTerm };
  if (role === "candidate") asked.push({ type: "RequestVote", term: currentTerm, ...last, isTransfer: isInvited });
  else asked.push({ type: "PreVote", term: currentTerm + 1, ...last });
}
