import { unlessThrown } from "../../../base/errors/thrown.ts";
import { serialize } from "../../../encoding/values/copy.ts";
import type { ObjectClass } from "./class-definition.ts";
import { sampleOf } from "./sample.ts";

/*
 * Random numbers have too many sources to intercept, so samples tell which initial values are drawn. From one sample to the next,
 * a part of a drawn value keeps rising and falling. No part of a time or a count does: it turns back at most once, at a carry.
 */

/** The toss of a coin goes unnoticed in so many samples with a probability of 1 in 200,000. */
const SAMPLES = 32;
/** The numbers in a text, and what is between them. */
const PARTS = /-?\d+(?:\.\d+)?|[^\d-]+/g;

const cache = new WeakMap<ObjectClass, readonly string[]>();

/** The fields whose initial value is drawn at random. At first it runs the constructor several times, with this id. */
export function drawnFieldsOf(loaded: ObjectClass, id: string): readonly string[] {
  return cache.getOrInsertComputed(loaded, () => {
    const values = new Map<string, string[]>();
    for (let count = 0; count < SAMPLES; count++) {
      for (const [field, value] of Object.entries(sampleOf(loaded.Class, id) ?? {})) {
        const text = unlessThrown(() => serialize(value, "", loaded.classes)) ?? "";
        const texts = values.getOrInsert(field, []);
        if (text !== texts.at(-1)) texts.push(text);
      }
    }
    return [...values].flatMap(([field, texts]) => (texts.length > 1 && isDrawn(texts) ? [field] : []));
  });
}

function isDrawn(texts: readonly string[]): boolean {
  const steps: { rises: number; falls: number; last: string | number }[] = [];
  for (const text of texts) {
    for (const [at, found] of (text.match(PARTS) ?? []).entries()) {
      const part = /\d/.test(found) ? Number(found) : found;
      const { rises = 0, falls = 0, last = part } = steps[at] ?? {};
      steps[at] = { rises: rises + Number(part > last), falls: falls + Number(part < last), last: part };
    }
  }
  return steps.some(({ rises, falls }) => rises > 1 && falls > 1);
}
