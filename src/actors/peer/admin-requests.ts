import type { DigestReport, DigestRequest } from "../shared/digests.ts";
import type { AdminAnswer, AdminRequest, PeerEvent } from "../shared/protocol.ts";
import type { Driver } from "./driver.ts";

const NOT_CANONICAL = "its state machine's snapshots may differ for equal states; set `compare: true` if they do not";

/**
 * Executes a request from the supervisor's thread to the leader of `term`. In any other term it is refused, since the
 * supervisor may have abandoned a request that waited in the inbox of a paused thread.
 */
export function handleAdminRequest(driver: Driver, request: AdminRequest, term: number, now: number): AdminAnswer {
  const { raft } = driver;
  if (raft.role !== "leader" || raft.currentTerm !== term) return "not-leader";
  // A sleeping leader has no recent replies by which to judge its followers. It has some when the request is retried.
  driver.wake();
  // Likewise, a spare follower can show that it keeps up only if it is sent entries.
  driver.sendDeferred();
  switch (request.type) {
    case "transfer":
      return driver.transferLeadership(request.to);
    case "send-deferred":
      return undefined;
    case "caught-up":
      return raft.isCaughtUp(request.peer, now) ? undefined : "lagging";
    case "settled":
      // Once an entry of this term is committed, no change that an earlier leader left behind can be committed any more.
      return raft.log.termAt(raft.commitIndex) === term && raft.configuration === raft.committedConfiguration
        ? undefined
        : "busy";
    default: {
      const outcome = driver.changeMembership(request);
      return typeof outcome === "string" ? outcome : undefined;
    }
  }
}

/** Performs this peer's part of a step of a comparison. */
export function handleDigestRequest(
  request: DigestRequest,
  driver: Driver,
  isCanonical: boolean,
  send: (event: PeerEvent) => void,
): void {
  if (request.step === "cancel") driver.hasher.cancel();
  else if (request.step === "mark") driver.appendMark(request.token);
  else {
    const { token, isForced } = request;
    const report = (report: DigestReport) => send({ kind: "digest", token, report });
    if (isForced || isCanonical) driver.hasher.expect(token, report);
    else report({ step: "skipped", reason: NOT_CANONICAL });
  }
}
