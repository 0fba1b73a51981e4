// Case mappings depend on the version of Node.js, and the store's results must not. So the process that makes a filter spells
// out each character, and the store only compares.

/** For each character of a text, the ways to write it, the longest first. */
export type Spellings = readonly (readonly string[])[];

/** The characters of a text in upper and lower case, each with composed and decomposed accents. */
export function spellingsOf(text: string): Spellings {
  return Array.from(text.normalize(), (character) => {
    const upper = character.toUpperCase();
    // A sigma has another form at the end of a word.
    const final = `a${upper}`.toLowerCase().slice(1);
    const cases = [character, character.toLowerCase(), upper, upper.toLowerCase(), final];
    const forms = new Set(cases.flatMap((one) => [one.normalize("NFC"), one.normalize("NFD")]));
    return [...forms].sort((one, other) => other.length - one.length);
  });
}

/** Whether a text has a part in any of its spellings. The store applies this to logged commits, so its results must never change. */
export function includesSpelling(text: string, part: Spellings): boolean {
  for (let start = 0; start < text.length; start++) if (isSpeltAt(text, start, part)) return true;
  return false;
}

function isSpeltAt(text: string, start: number, part: Spellings): boolean {
  let at = start;
  for (const forms of part) {
    const found = forms.find((form) => text.startsWith(form, at));
    if (found === undefined) return false;
    at += found.length;
  }
  return true;
}
