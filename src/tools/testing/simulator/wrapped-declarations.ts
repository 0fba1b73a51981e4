import { BUILT_IN_VERSION } from "../../../machine/offers.ts";
import { codeOf, withCode } from "../../../machine/release/code-hash.ts";
import type { AnyStateMachine } from "../../../machine/state-machine.ts";
import { SWEEP_TIMER, sweepTimerOf } from "../../../machine/sweeps.ts";

/** Gives a wrapper what a replica reads from the wrapped machine to tell which commands it may apply, and how to mark its own. */
export function withDeclarationsOf<Wrapper extends object>(inner: AnyStateMachine, wrapper: Wrapper): Wrapper {
  const { appliesSince } = inner;
  if (appliesSince !== undefined) Object.assign(wrapper, { appliesSince });
  if (BUILT_IN_VERSION in inner) Object.assign(wrapper, { [BUILT_IN_VERSION]: inner[BUILT_IN_VERSION] });
  Object.assign(wrapper, { [SWEEP_TIMER]: sweepTimerOf(inner) });
  return withCode(wrapper, codeOf(inner));
}
