import { type AnyNode, parse } from "acorn";

/** Replaces a range of the source. */
interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

export interface Mutant {
  /** The method and the change, as in `commit: if (index «<= → <» commitIndex) return;`. Unique. */
  readonly name: string;
  readonly code: string;
}

const OPERATORS: Readonly<Record<string, readonly string[]>> = {
  "<": ["<=", ">="],
  "<=": ["<", ">"],
  ">": [">=", "<="],
  ">=": [">", "<"],
  "===": ["!==", ">=", "<="],
  "!==": ["===", ">", "<"],
  "+": ["-"],
  "-": ["+"],
};

/** Pairs of properties that are easily confused. */
const CONFUSED = [
  ["min", "max"],
  ["index", "term"],
  ["commitIndex", "lastApplied"],
  ["nextIndex", "matchIndex"],
  ["lastIndex", "lastTerm"],
  ["lastLogIndex", "lastLogTerm"],
  ["prevLogIndex", "prevLogTerm"],
  ["lastIncludedIndex", "lastIncludedTerm"],
  ["commit", "applied"],
  ["sent", "match"],
  ["start", "last"],
];

const DELETABLE = /^(Expression|If|For|ForOf|While|Return)Statement$/;

/** Every program that differs from `code` in one statement, comparison, operand or constant. */
export function mutantsOf(code: string): Mutant[] {
  const counts = new Map<string, number>();
  return nodesOf(code).flatMap(({ node, parent, method }) =>
    editsOf(node, parent, code).map((edit) => {
      const name = `${method}: ${describe(edit, code)}`;
      const count = (counts.get(name) ?? 0) + 1;
      counts.set(name, count);
      return { name: count === 1 ? name : `${name} (${count})`, code: apply(code, edit) };
    }),
  );
}

/** Makes each loop and function call `spend()`, which can then end a mutant that would never return. */
export function metered(code: string): string {
  const insert = (at: number, text: string): Edit => ({ start: at, end: at, text });
  const edits = nodesOf(code).flatMap(({ node }) => {
    if (node.type === "FunctionExpression") return [insert(node.body.start + 1, "spend();")];
    if (node.type !== "ForStatement" && node.type !== "ForOfStatement" && node.type !== "WhileStatement") return [];
    return [insert(node.body.start, "{ spend();"), insert(node.body.end, "}")];
  });
  return edits.sort((a, b) => b.start - a.start).reduce(apply, code);
}

function editsOf(node: AnyNode, parent: AnyNode, code: string): Edit[] {
  const replace = ({ start, end }: AnyNode, text: unknown): Edit => ({ start, end, text: String(text) });
  const textOf = ({ start, end }: AnyNode) => code.slice(start, end);
  const keep = (...operands: AnyNode[]) => operands.map((operand) => replace(node, `(${textOf(operand)})`));
  if (DELETABLE.test(node.type)) {
    if (parent.type === "IfStatement" && !parent.alternate) return [];
    return [replace(node, ";"), ...(node.type === "IfStatement" ? [replace(node.test, true)] : [])];
  }
  switch (node.type) {
    case "BinaryExpression": {
      const start = code.indexOf(node.operator, node.left.end);
      const isOrdered = !/^("|null|void)/.test(textOf(node.right));
      const others = (OPERATORS[node.operator] ?? []).slice(0, isOrdered ? undefined : 1);
      return others.map((text) => ({ start, end: start + node.operator.length, text }));
    }
    case "LogicalExpression":
      return keep(node.left, node.right);
    case "ConditionalExpression":
      return keep(node.consequent, node.alternate);
    case "CallExpression":
      return /^Math\.(min|max)$/.test(textOf(node.callee)) ? keep(...node.arguments) : [];
    case "MemberExpression": {
      const name = textOf(node.property);
      const other = CONFUSED.find((pair) => pair.includes(name))?.find((one) => one !== name);
      return other === undefined || node.computed ? [] : [replace(node.property, other)];
    }
    case "Literal":
      if (typeof node.value === "boolean") return [replace(node, !node.value)];
      if (typeof node.value !== "number" || textOf(parent) === "void 0") return [];
      return node.value === 0 ? [replace(node, 1)] : [replace(node, 0), replace(node, 2 * node.value)];
    default:
      return [];
  }
}

/** All nodes, each with the name of the method that it is in. */
function nodesOf(code: string) {
  const found: { node: AnyNode; parent: AnyNode; method: string }[] = [];
  const visit = (parent: AnyNode, outer: string) => {
    const method = parent.type === "MethodDefinition" ? code.slice(parent.key.start, parent.key.end) : outer;
    for (const node of Object.values(parent).flat()) {
      if (typeof node?.type !== "string") continue;
      found.push({ node, parent, method });
      visit(node, method);
    }
  };
  visit(parse(code, { ecmaVersion: "latest", sourceType: "module" }), "top");
  return found;
}

function apply(code: string, { start, end, text }: Edit): string {
  return code.slice(0, start) + text + code.slice(end);
}

/** The edit, with up to three words of its line on each side. */
function describe({ start, end, text }: Edit, code: string): string {
  const before = code
    .slice(code.lastIndexOf("\n", start) + 1, start)
    .split(" ")
    .slice(-3)
    .join(" ");
  const after = code.slice(end, code.indexOf("\n", end)).split(" ").slice(0, 3).join(" ");
  return `${before}«${code.slice(start, end).split("\n")[0]} → ${text}»${after}`
    .replace(/\s+/g, " ")
    .replaceAll("this.", "")
    .trim();
}
