import { tokenizer, tokTypes } from "acorn";

/** A token of TypeScript source. */
export interface Token {
  readonly text: string;
  /** The whitespace and comments before it. */
  readonly gap: string;
  /** What a rename leaves unchanged: "variable" or "property" for an identifier, and the value of any other token. */
  readonly shape: string;
  /** Only for identifiers. Properties start with a dot, since they are renamed independently of variables. */
  readonly name?: string;
}

/** Words that acorn reads as identifiers, but that nobody can rename. */
const RESERVED = new Set(["as", "async", "await", "let", "of", "undefined", "yield"]);
const OPENING = new Set(["(", "[", "{", "${"]);
const CLOSING = new Set([")", "]", "}"]);

/** Splits a file or a fragment of one into tokens, without those that depend on where the formatter breaks lines. */
export function tokenize(source: string): Token[] {
  const raw = [...tokenizer(source, { ecmaVersion: "latest" })];
  const texts = raw.map(({ start, end }) => source.slice(start, end));
  const tokens = raw.map(({ type, start }, at): Token => {
    const [before = "", text = "", after] = [texts[at - 1], texts[at], texts[at + 1]];
    const gap = source.slice(raw[at - 1]?.end ?? 0, start);
    const isWord = type === tokTypes.name || type.keyword !== undefined;
    const isMember = before === "." || before === "?.";
    const isKey = after === ":" && ["", "{", ","].includes(before);
    if (type === tokTypes.privateId || (isWord && (isMember || isKey)))
      return { text, gap, shape: "property", name: `.${text}` };
    if (type === tokTypes.name && !RESERVED.has(text)) return { text, gap, shape: "variable", name: text };
    if (type === tokTypes.string) return { text, gap, shape: `"${text.slice(1, -1)}"` };
    return { text, gap, shape: type === tokTypes.template ? `\`${text}\`` : text };
  });
  return withoutReturnParentheses(tokens).filter(
    ({ shape }, at, all) => shape !== "," || !CLOSING.has(all[at + 1]?.shape ?? ""),
  );
}

/** Turns `return (a);`, which the formatter writes for a long expression, into `return a;`. */
function withoutReturnParentheses(tokens: readonly Token[]): Token[] {
  const dropped = new Set<number>();
  const open: number[] = [];
  for (const [at, { shape }] of tokens.entries()) {
    if (OPENING.has(shape)) open.push(at);
    if (!CLOSING.has(shape)) continue;
    const from = open.pop() ?? 0;
    if (shape === ")" && tokens[from - 1]?.shape === "return" && tokens[at + 1]?.shape === ";")
      dropped.add(from).add(at);
  }
  return tokens.flatMap((token, at) => {
    if (dropped.has(at)) return [];
    // A line break after `return` would end the statement.
    return dropped.has(at - 1) && token.shape !== ";" ? { ...token, gap: " " } : token;
  });
}

/** The inverse of `tokenize`. */
export function print(tokens: readonly Token[]): string {
  return tokens.map(({ gap, text }) => gap + text).join("");
}
