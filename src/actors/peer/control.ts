import type { Evidence } from "../../cluster/deploy/evidence.ts";
import type { OneState } from "../../cluster/deploy/one-state.ts";
import type { Parent } from "../../cluster/threads/parent.ts";
import type { LogEnd } from "../../raft/log-end.ts";
import type { PeerControl } from "../shared/protocol.ts";

/** The control messages that only a running peer acts on. */
export type ControlMessage = Exclude<PeerControl, { kind: "enable-network" | "min-log-to-campaign" }>;

/**
 * Receives the supervisor's control messages, and keeps the latest roster and minimum log. Until the peer's loop runs, the
 * messages arrive through the event loop.
 */
export class Control {
  readonly #started = Promise.withResolvers<number | undefined>();
  /** Resolves when the peer may send to other peers, with the `previous` of that message. */
  readonly started = this.#started.promise;
  /** Set when `started` resolves. */
  oneState: OneState | undefined;
  /** The other peers' evidence. Set when `started` resolves. */
  evidence: readonly Evidence[] = [];
  minLogToCampaign: LogEnd | undefined;
  lastRoster: (PeerControl & { kind: "roster" }) | undefined;
  /** Set when the peer runs. Earlier messages are dropped. */
  onMessage: ((message: ControlMessage) => void) | undefined;

  constructor(supervisor: Parent) {
    supervisor.listen((message: PeerControl) => this.handle(message));
  }

  handle(message: PeerControl): void {
    if (message.kind === "roster") this.lastRoster = message;
    if (message.kind === "enable-network") {
      this.oneState = message.oneState;
      this.evidence = message.evidence ?? [];
      this.#started.resolve(message.previous);
    } else if (message.kind === "min-log-to-campaign") this.minLogToCampaign = message.minLog;
    else this.onMessage?.(message);
  }
}
