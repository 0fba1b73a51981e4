import type { AnyStateMachine } from "../../machine/state-machine.ts";
import { isCanonical } from "../shared/load-machine.ts";
import type { PeerEvent } from "../shared/protocol.ts";
import type { DigestReport, DigestRequest } from "../shared/scrubbing.ts";
import type { Driver } from "./driver.ts";

const NOT_CANONICAL = "its state machine's snapshots may differ for equal states; set `compare: true` if they do not";

/** Does a peer's part in a step of a comparison. */
export function handleDigestRequest(
  request: DigestRequest,
  driver: Driver,
  machine: AnyStateMachine,
  send: (event: PeerEvent) => void,
): void {
  if (request.step === "cancel") driver.digests.cancel();
  else if (request.step === "mark") driver.appendMark(request.token);
  else {
    const { token, isForced } = request;
    const report = (report: DigestReport) => send({ kind: "digest", token, report });
    if (isForced || isCanonical(machine)) driver.digests.expect(token, report);
    else report({ step: "skipped", reason: NOT_CANONICAL });
  }
}
