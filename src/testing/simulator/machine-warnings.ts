import type { Warn } from "../../base/option-names.ts";
import { processWarning } from "../../base/process-warning.ts";
import { warnOnce } from "../../base/warn-once.ts";
import type { AnyStateMachine } from "../../machine/state-machine.ts";

const receivers = new WeakMap<() => AnyStateMachine, Warn>();

/** Receives the warnings about the machines of a factory. All seeds in a thread share one, and so warn once. */
export function warningsAbout(createMachine: () => AnyStateMachine): Warn {
  const warn = receivers.get(createMachine) ?? warnOnce(processWarning);
  receivers.set(createMachine, warn);
  return warn;
}
