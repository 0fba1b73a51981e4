import { NODE_CLOCK } from "../../../base/time/clock.ts";
import type { ParsedOptions } from "../../../cluster/options/supervisor-options.ts";
import type { StateMachine } from "../../../machine/state-machine.ts";
import { type Code, loadClasses } from "../runner/load-classes.ts";
import { LocalSession } from "./local-session.ts";
import type { ObjectSettings } from "./options.ts";
import { serve, stopServing } from "./serve.ts";

/** The real start repeats every warning. */
const SILENT = { debug() {}, info() {}, warn() {}, error() {} };

/**
 * Opens objects on a state whose changes are discarded, and stops them again. It takes the same steps as the real start, so
 * it is refused for the same reasons. It runs no timers, and waits for no archive.
 * @throws RaftError as `serve` does.
 */
export async function tryObjects(
  state: Pick<StateMachine, "apply" | "query">,
  code: Code,
  settings: ParsedOptions & ObjectSettings,
): Promise<void> {
  const trial = {
    ...settings,
    logger: SILENT,
    runTimers: false,
    activity: false,
    eventRetentionMs: undefined,
    archive: undefined,
  };
  const loaded = await loadClasses(code, settings.cacheBytes, trial);
  const session = new LocalSession(state, NODE_CLOCK.wall);
  const alone = { clock: NODE_CLOCK, isAlone: () => true, isImmediate: true, isTrial: true };
  const served = await serve({ ...alone, session, ended: session.ended, stop: () => session.stop() }, loaded, trial);
  await stopServing(served, "the objects were only tried");
}
