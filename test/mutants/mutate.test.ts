import { expect, it } from "vitest";
import { type Edit, mutate } from "./mutate.ts";
import { tokenize } from "./tokens.ts";

const GUARD: Edit = ["if (term > state.term) stepDown(state, term);", "if (term >= state.term) stepDown(state, term);"];

/** Applies edits that were written for `old.ts`. @returns the file and its new source, with whitespace collapsed. */
function apply(files: Record<string, string>, ...edits: Edit[]): string {
  const sources = new Map(Object.entries(files).map(([file, source]) => [file, tokenize(source)]));
  const { file, source } = mutate({ name: "bug", file: "old.ts", edits }, sources);
  return `${file}: ${source.replace(/\s+/g, " ").trim()}`;
}

it("replaces only the code that matches", () => {
  expect(apply({ "old.ts": `a(); ${GUARD[0]} b();` }, GUARD)).toBe(`old.ts: a(); ${GUARD[1]} b();`);
});

it("carries renames over to the replacement, separately for a variable and a property of the same name", () => {
  expect(apply({ "old.ts": "if (seen > state.term) follow(state, seen);" }, GUARD)).toBe(
    "old.ts: if (seen >= state.term) follow(state, seen);",
  );
});

it("carries renames over from the context and from other edits", () => {
  const edits: Edit[] = [
    ["this.#bytes = 0;", "this.#bytes = limit;", "this.#bytes = 0; this.#queue.clear(limit, now);"],
    ["send(peer, now);", "send(peer, this.#bytes);"],
  ];
  expect(
    apply({ "old.ts": "this.#count = 0; this.#size = 0; this.#queue.clear(max, now); send(peer, now);" }, ...edits),
  ).toBe("old.ts: this.#count = 0; this.#size = max; this.#queue.clear(max, now); send(peer, this.#size);");
});

it("follows code to another file, but prefers the old one", () => {
  expect(apply({ "new.ts": GUARD[0] }, GUARD)).toBe(`new.ts: ${GUARD[1]}`);
  expect(apply({ "new.ts": GUARD[0], "old.ts": GUARD[0] }, GUARD)).toBe(`old.ts: ${GUARD[1]}`);
});

it("ignores comments, quotes, and the commas and parentheses that come with line breaks", () => {
  const source = "return (\n  // Why.\n  isOpen ||\n  has(\n    'vote', /* how */\n  )\n);";
  expect(apply({ "old.ts": source }, ['return isOpen || has("vote");', "return isOpen;"])).toBe(
    "old.ts: return isOpen;",
  );
});

it("keeps an expression on the line of its `return`", () => {
  const sources = new Map([["old.ts", tokenize("return (\n  a ||\n  b\n);")]]);
  expect(mutate({ name: "bug", file: "old.ts", edits: [["|| b", "&& b"]] }, sources).source).toMatch(/^return a && b/);
});

it("prefers the match with fewer renames", () => {
  const other = "if (term > state.commit) advance(state, term);";
  expect(apply({ "old.ts": `${other} if (term > state.term) follow(state, term);` }, GUARD)).toBe(
    `old.ts: ${other} if (term >= state.term) follow(state, term);`,
  );
});

it.each([
  ["one file", { "old.ts": GUARD[0] + GUARD[0] }],
  ["two files", { "one.ts": GUARD[0], "other.ts": GUARD[0] }],
])("rejects equally good matches in %s", (_, files) => {
  expect(() => apply(files, GUARD)).toThrow('"bug": several places match equally well');
});

it.each([
  ["another operator", "if (term < state.term) stepDown(state, term);"],
  ["an inconsistent rename", "if (seen > state.term) stepDown(state, term);"],
  ["two names merged into one", "if (state > state.term) stepDown(state, state);"],
  ["mostly other names", "if (size > state.limit) grow(state, size);"],
  ["the code only in a comment", `// ${GUARD[0]}`],
])("does not match %s", (_, source) => {
  expect(() => apply({ "old.ts": source }, GUARD)).toThrow('"bug": no code matches');
});
