import type { Warn } from "../../../base/errors/errors.ts";
import { processWarning } from "../../../base/errors/process-warning.ts";
import { warnOnce } from "../../../base/errors/warn-once.ts";
import { checkDeclarations } from "../../../machine/contract/declarations.ts";
import type { AnyStateMachine } from "../../../machine/state-machine.ts";

const receivers = new WeakMap<() => AnyStateMachine, Warn>();

/**
 * Receives the warnings about the machines of a factory. All seeds in a thread share one, and so warn once.
 * @param machine one of them. Its members are checked here, since a replica sees only the machine that wraps it.
 */
export function warningsAbout(createMachine: () => AnyStateMachine, machine: AnyStateMachine): Warn {
  const known = receivers.get(createMachine);
  if (known !== undefined) return known;
  const warn = warnOnce(processWarning);
  checkDeclarations(machine, warn);
  receivers.set(createMachine, warn);
  return warn;
}
