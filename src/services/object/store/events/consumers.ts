import type { StateReader, StateWriter } from "../../../../machine/state-machine.ts";
import { CONSUMERS } from "../keys.ts";
import type { Consume, Consumer } from "../protocol.ts";

// A consumer's lease uses no shared clock. Its holder renews it, which increments `beat`. Another process takes over by
// presenting a beat that it has seen unchanged for one lease period, on its own monotonic clock.

export function consumersIn(state: StateReader): readonly Consumer[] {
  return (state.get(CONSUMERS) as Consumer[] | undefined) ?? [];
}

/**
 * @param kept the numbers of the first and the last event. A new consumer starts before the first or, if it joins, after the last.
 * @returns the consumer afterwards, or as it was before its removal; null if there is none.
 */
export function changeConsumer(
  state: StateWriter,
  command: Consume,
  kept: readonly [first: number, last: number, ...unknown[]],
): Consumer | null {
  const [, action, , { name }] = command;
  const all = consumersIn(state);
  const before = all.find((consumer) => consumer.name === name);
  const after = before === undefined ? created(command, kept[0], kept[1]) : changed(before, command);
  const others = all.filter((consumer) => consumer !== before);
  if (after !== undefined) state.put(CONSUMERS, [...others, after]);
  else if (others.length > 0) state.put(CONSUMERS, others);
  else state.delete(CONSUMERS);
  return (action === "remove" ? before : after) ?? null;
}

function created([, action, , { name }]: Consume, first: number, last: number): Consumer | undefined {
  if (action !== "register" && action !== "join") return undefined;
  return { name, position: action === "join" ? last : first - 1, holder: "", beat: 0 };
}

function changed(stored: Consumer, [, action, by, seen]: Consume): Consumer | undefined {
  if (action === "remove") return undefined;
  // Ending the lease makes its holder read the new position.
  if (action === "skip" && stored.position === seen.position) {
    return { name: stored.name, position: stored.position + 1, holder: "", beat: stored.beat + 1 };
  }
  const isHolder = stored.holder === by;
  const isCurrent = stored.beat === seen.beat;
  const isAllowed =
    action === "claim" ? isHolder || isCurrent || stored.holder === "" : action === "release" && isHolder;
  if (!isAllowed) return stored;
  // After a restore, a position that was based on another beat may refer to events that no longer exist.
  const position = isHolder && isCurrent ? seen.position : stored.position;
  return { name: stored.name, position, holder: action === "claim" ? by : "", beat: stored.beat + 1 };
}
