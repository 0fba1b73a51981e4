import { Draw } from "../../../../src/tools/testing/simulator/draw.ts";

/** Adds what the generators of one class need. */
export class ClassDraw extends Draw {
  #names = 0;

  /** @returns undefined if there are no items. */
  any<Item>(items: Iterable<Item>): Item | undefined {
    return this.pick([...items] as [Item]);
  }

  /** A name that no release of the class has used. */
  name(kind: string): string {
    return kind + ++this.#names;
  }
}
