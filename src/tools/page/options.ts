import { strictOptions } from "../../base/options/option-names.ts";
import { BOOLEAN, FUNCTION, integerIn, numberIn } from "../../base/options/option-types.ts";

/** The options of `openPage`. */
export interface PageOptions {
  /** The port to listen on at 127.0.0.1, from 0 to 65535. Default: 0, which picks a free port. */
  readonly port?: number | undefined;
  /**
   * Slow motion: delays every message between peers by this many milliseconds, up to 60,000, and draws it in flight.
   * Healing the network on the page keeps the delay. The cluster's `electionMs` must be several times as long, and
   * heartbeats are drawn only if it has `trace: true`. Default 0.
   */
  readonly delayMs?: number | undefined;
  /** Proposes one command, when the button "Send a command" is clicked. The page shows whether it has failed. Default: there is no such button. */
  readonly sendCommand?: (() => Promise<unknown>) | undefined;
  /**
   * Whether the page may delete a peer's store. It never deletes one that the majority needs. Default: only if the
   * cluster was started without a directory.
   */
  readonly destroyDisks?: boolean | undefined;
}

const MAX_DELAY_MS = 60_000;

export const PAGE_OPTIONS = strictOptions<PageOptions>("openPage: ", {
  port: integerIn(0, 65_535),
  delayMs: numberIn(`milliseconds from 0 to ${MAX_DELAY_MS}`, 0, MAX_DELAY_MS),
  destroyDisks: BOOLEAN,
  sendCommand: FUNCTION,
});
