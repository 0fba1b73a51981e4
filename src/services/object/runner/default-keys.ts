import { Misuse } from "../../../encoding/values/refusal.ts";
import { quote } from "../common/limits.ts";
import { methodName } from "../common/object-names.ts";
import type { ScheduleOptions } from "../methods/in-methods.ts";
import { DELETE, type Effect, RENEW, TIMER, type Timer } from "../store/protocol.ts";
import { timerName } from "./runner.ts";

/**
 * For each effect that sets a repeating timer under its default key: the timer's schedule and arguments, and the list to
 * which it was added. A constructor has a list of its own, so a method may replace its timer in the call that creates the object.
 */
const defaults = new WeakMap<Effect, { readonly definition: string; readonly effects: readonly Effect[] }>();
/** By such a list, and the name of a timer: all its definitions. A list is long, so it is searched only if they differ. */
const definitions = new WeakMap<readonly Effect[], Map<string, Set<string>>>();

/**
 * Checks an effect that is about to set a repeating timer under its default key, which is its method's name. Setting an equal
 * timer again is harmless, but another one would silently replace the first.
 * @param effects those of the running call so far.
 * @throws TypeError if the call has set another timer in that way, and has not cancelled it.
 */
export function checkDefaultKey(effects: readonly Effect[], effect: Effect, timer: Timer, when: ScheduleOptions): void {
  const [, object] = effect;
  const { method, given, everyMs, cron, timeZone } = timer;
  const definition = JSON.stringify([given, everyMs, cron, timeZone, when.in, when.at?.valueOf()]);
  defaults.set(effect, { definition, effects });
  const ofCall = definitions.getOrInsertComputed(effects, () => new Map());
  if (ofCall.getOrInsert(timerName(object, method), new Set()).add(definition).size === 1) return;
  const last = effects.findLast(
    ([op, name, key]) => name === object && (op === DELETE || ((op === TIMER || op === RENEW) && key === method)),
  );
  const earlier = last && defaults.get(last);
  if (earlier?.effects === effects && earlier.definition !== definition) {
    const problem = `this call has already set another repeating timer for ${methodName(object, method)}(), which ${quote(when)} would replace`;
    throw new Misuse(`schedule: ${problem}: give each its own \`key\`, or pass key: ${quote(method)} to replace it`);
  }
}
