import { headlineOf, isInstance } from "../../../../base/errors/thrown.ts";
import { DurableState } from "../../../../cluster/replica/durable-state.ts";
import { Method } from "../../../../cluster/threads/machine-calls.ts";
import { type Applied, applyCommand, applyEncoded } from "../../../../machine/apply.ts";
import { type Entry, runAt } from "../../../../machine/clock/command-clock.ts";
import { decode } from "../../../../machine/codec/codec.ts";
import { isDurable } from "../../../../machine/loading/load.ts";
import { acceptsEncoded } from "../../../../machine/offers.ts";
import { Sessions } from "../../../../machine/sessions.ts";
import { restoreMachine } from "../../../../machine/state-field/restore.ts";
import type { StateMachine } from "../../../../machine/state-machine.ts";
import type { Origin } from "../checks/origin.ts";
import type { LoggedCommand } from "../checks/replay.ts";
import { Violation } from "../checks/violation.ts";
import { emptyTable } from "../empty-table.ts";
import { Pulse } from "../pulse.ts";
import type { OldState } from "./old-states.ts";

/** One way on which a peer's new machine gets from its store to the entry at which the version changes. */
export interface Handover {
  /** The version of the old machine. */
  readonly oldVersion: number;
  readonly state: OldState;
  /** All commands of the old machine. Those after `state` are replayed. */
  readonly commands: readonly LoggedCommand[];
  /** The new machine's first entry, at which it migrates. */
  readonly mark: Entry;
  /** The clock and the random numbers of the peer's start, which differ between peers. Default: the time of `mark`. */
  readonly startsAt?: Entry;
  /** Called with the outcome of each replayed command. */
  readonly onReplayed?: (logged: LoggedCommand, applied: Applied) => void;
}

/** Makes replays and replicas begin where a handover ends. Its `start` throws a Violation if the new machine throws. */
export function originOf(handover: Handover): Origin {
  const { mark, state } = handover;
  return {
    index: mark.index,
    restoredAt: state.index,
    start: (_name, machine) => {
      const started = isDurable(machine) ? new DurableState(machine, emptyTable()) : machine;
      runAt(handover.startsAt ?? { index: -1, time: mark.time }, () => load(started, handover));
      replay(started, handover);
      if (started instanceof DurableState) migrate(started, handover);
      return started;
    },
  };
}

function load(machine: StateMachine | DurableState, { state, oldVersion: version }: Handover): void {
  const { index, time } = state;
  // A machine may keep the chunks, and change them.
  const chunks = state.chunks.map((chunk) => new Uint8Array(chunk));
  const restoring = `restore the old machine's snapshot of entry ${index}`;
  if (!(machine instanceof DurableState)) {
    if (index > 0) attempt(restoring, index, Method.restore, () => restoreMachine(machine, chunks, version));
    return;
  }
  if (index > 0) {
    attempt(restoring, index, undefined, () => machine.restore(chunks, Sessions.restore([]), { index, time, version }));
  }
  const opening = `start from the old machine's state of entry ${index}, which opened() gets before any migration`;
  attempt(opening, index, Method.opened, () => machine.open({ index, version }, showProgress, true));
}

function replay(machine: StateMachine | DurableState, { state, commands, onReplayed }: Handover): void {
  for (const logged of commands) {
    const { index } = logged.context;
    if (index <= state.index) continue;
    const applied = Pulse.current.during("apply", index, () => applyAsPeer(machine, logged));
    onReplayed?.(logged, applied);
  }
}

function applyAsPeer(machine: StateMachine | DurableState, { command, context }: LoggedCommand): Applied {
  const taken = acceptsEncoded(machine)
    ? applyEncoded(machine, new Uint8Array(command), 0, command.length, { ...context })
    : undefined;
  return taken ?? applyCommand(machine, decode(command), { ...context });
}

function migrate(machine: DurableState, { oldVersion, commands, mark }: Handover): void {
  const { version, canMigrate } = machine.declaration;
  if (!canMigrate || version <= oldVersion || commands.length === 0) return;
  const migrating = `migrate the state from version ${oldVersion} to ${version}`;
  attempt(migrating, mark.index, Method.migrate, () => machine.migrate(oldVersion, version, mark, showProgress));
  attempt("start from the migrated state", mark.index, Method.opened, () =>
    runAt(mark, () => machine.announce(mark.index, showProgress)),
  );
}

function showProgress(): void {
  Pulse.current.progress();
}

/** Makes a call without which the new machine cannot start. @throws Violation if it throws. */
function attempt(what: string, index: number, method: Method | undefined, call: () => void): void {
  Pulse.current.enter("restore", index, 1, method);
  try {
    call();
  } catch (error) {
    if (isInstance(error, Violation)) throw error;
    const lines = [`the new machine cannot ${what}: ${headlineOf(error)}`, ...ownFramesOf(error)];
    throw new Violation("the deploy starts", lines.join("\n"));
  } finally {
    Pulse.current.leave();
  }
}

/** The frames of an error's stack down to the machine's method. Those below it are the simulator's. */
function ownFramesOf(error: unknown): string[] {
  const frames = (Error.isError(error) && String(error.stack).match(/^ +at .*/gm)) || [];
  return frames.slice(0, frames.findIndex((frame) => /\b(restore|migrate|opened) \(/.test(frame)) + 1);
}
