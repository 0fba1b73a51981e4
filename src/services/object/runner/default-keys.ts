import { Misuse } from "../../../encoding/values/refusal.ts";
import { quote } from "../common/limits.ts";
import { methodName } from "../common/object-names.ts";
import { DELETE, type Effect, RENEW, TIMER, type Timer } from "../store/protocol.ts";
import { exactText } from "../values/canonical.ts";
import { timerName } from "./runner.ts";

/**
 * For each effect that sets a repeating timer under its default key: the timer's arguments, and the list to
 * which it was added. A constructor has a list of its own, so a method may replace its timer in the call that creates the object.
 */
const defaults = new WeakMap<Effect, { readonly given: string; readonly effects: readonly Effect[] }>();
/** By such a list, and the name of a timer: all its arguments. A list is long, so it is searched only if they differ. */
const allArguments = new WeakMap<readonly Effect[], Map<string, Set<string>>>();

/**
 * Checks an effect that is about to set a repeating timer under its default key, which is its method's name. With equal
 * arguments it is the same timer, whose schedule may change. With others it is a second one, which would silently replace the first.
 * @param effects those of the running call so far.
 * @throws TypeError if the call has set a timer with other arguments in that way, and has not cancelled it.
 */
export function checkDefaultKey(effects: readonly Effect[], effect: Effect, { method, given }: Timer): void {
  const [, object] = effect;
  defaults.set(effect, { given, effects });
  const ofCall = allArguments.getOrInsertComputed(effects, () => new Map());
  if (ofCall.getOrInsert(timerName(object, method), new Set()).add(given).size === 1) return;
  const last = effects.findLast(
    ([op, name, key]) => name === object && (op === DELETE || ((op === TIMER || op === RENEW) && key === method)),
  );
  const earlier = last && defaults.get(last);
  if (earlier?.effects === effects && exactText(earlier.given) !== exactText(given)) {
    const problem = `this call has already set a repeating timer for ${methodName(object, method)}() with other arguments, which this one would replace`;
    throw new Misuse(`schedule: ${problem}: give each its own \`key\`, or pass key: ${quote(method)} to replace it`);
  }
}
