import { expect, it } from "vitest";
import { compareImages } from "../../../../../src/tools/testing/simulator/checks/state-image.ts";

/** Compares two snapshots of a machine whose `restore` puts its lines into lower case, and drops repeated ones. */
function compare(one: string, other: string, isOrdered = false) {
  const createMachine = () => {
    let text = "";
    return {
      apply() {},
      query() {},
      snapshot: () => Buffer.from(text),
      restore(chunks: Iterable<Uint8Array>) {
        const lines = Buffer.concat([...chunks])
          .toString()
          .toLowerCase()
          .split("\n");
        text = [...new Set(lines)].join("\n");
      },
    };
  };
  return compareImages(Buffer.from(one), Buffer.from(other), { isOrdered, createMachine });
}

it.each([
  ["text", "#\n"],
  ["binary", "\0\n"],
])("%s snapshots in an unknown format are equal if a restore makes them so", (_, head) => {
  expect(compare(`${head}a\nb\na`, `${head}a\nb`)).toBeUndefined();
  // Two forms of one state differ in length. With equal lengths, the restore may have corrupted one.
  expect(compare(`${head}A\nb`, `${head}a\nb`)).toBeDefined();
  expect(compare(`${head}a\nb\na`, `${head}a\nc`)).toBeDefined();
});

it("texts in another order differ where the order matters", () => {
  expect(compare("a\nb", "b\na")).toBeUndefined();
  expect(compare("a\nb", "b\na", true)).toBeDefined();
});
