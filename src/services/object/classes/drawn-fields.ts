import { unlessThrown } from "../../../base/errors/thrown.ts";
import { serialize } from "../../../encoding/values/copy.ts";
import type { ObjectClass } from "./class-definition.ts";
import { sampleOf } from "./sample.ts";

/*
 * Random numbers have too many sources to intercept, so samples tell which initial values are drawn. In samples that are made one
 * after another, a constant and a time are in order, and a drawn value is not.
 */

/** The toss of a coin is in order in so many samples with a probability of 1 in 67 million. */
const SAMPLES = 32;
/** Some generators order their ids by time. Such an id has letters, and unlike a formatted time it has no colon. */
const ORDERED_ID = /^[^:]*[a-z][^:]*$/i;

const cache = new WeakMap<ObjectClass, readonly string[]>();

/** The fields whose initial value is drawn at random. At first it runs the constructor several times, with this id. */
export function drawnFieldsOf(loaded: ObjectClass, id: string): readonly string[] {
  return cache.getOrInsertComputed(loaded, () => {
    const samples = Array.from({ length: SAMPLES }, () => sampleOf(loaded.Class, id)).filter(
      (one) => one !== undefined,
    );
    const comparable = (value: unknown) =>
      typeof value === "object" ? unlessThrown(() => serialize(value, "", loaded.classes)) : value;
    const fields = new Set(samples.flatMap(Object.keys));
    return [...fields].filter((field) => isDrawn(samples.map((sample) => comparable(Reflect.get(sample, field)))));
  });
}

function isDrawn(values: readonly unknown[]): boolean {
  // Values of other types compare too.
  const steps = values.slice(1).map((next, at) => [values[at], next] as [string, string]);
  const changes = steps.filter(([one, next]) => !Object.is(one, next));
  if (changes.length === 0) return false;
  if (!changes.every(([one, next]) => one < next) && !changes.every(([one, next]) => one > next)) return true;
  return (
    changes.length === steps.length && values.every((value) => typeof value === "string" && ORDERED_ID.test(value))
  );
}
