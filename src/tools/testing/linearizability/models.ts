import { counterModel } from "./counter.ts";
import { keyValueModel } from "./key-value.ts";
import type { Model } from "./model.ts";
import { registerModel } from "./register.ts";

const MODELS: readonly Model<unknown, never, never>[] = [keyValueModel, registerModel, counterModel];

/** Whether `model` is built in. Another thread can look up such a model by its name. */
export function isBuiltIn(model: Model<never, never, never>): boolean {
  return MODELS.includes(model);
}

/** Whether `model` has this method from a built-in model, but not the `init` and `step` for which it was written. */
export function isInherited(model: Model<unknown, never, never>, method: "narrow" | "stateKey"): boolean {
  return MODELS.some(
    (base) => base[method] === model[method] && (base.init !== model.init || base.step !== model.step),
  );
}

/** The built-in model with this name. */
export function modelNamed(name: string): Model<unknown, unknown, unknown> {
  const found = (MODELS as readonly Model<unknown, unknown, unknown>[]).find((model) => model.name === name);
  if (found === undefined) throw new Error(`there is no model "${name}"`);
  return found;
}
