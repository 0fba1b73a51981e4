// Rewrites the types that only serve the compiler into what a call accepts and returns.
import ts from "typescript";

/** The types that are exported only so that users' declarations can name them. The reference leaves them out. */
export const HIDDEN = ["Widened", "Declared", "Called", "Matching", "MatchingOutput", "OutputFor"];

/** The parts of the exported types that pick a state machine's commands and results from its overloads. */
const OVERLOAD_PARTS = ["OverloadsOf", "Inputs", "Outputs"];

/** What a call of each kind returns for the type of an answer. */
const RETURNED = {
  '"query"': (answer) => `Promise<${answer}>`,
  '"read"': (answer) => `Promise<{ answer: ${answer}; index: number }>`,
  '"watch"': (answer) => `AsyncGenerator<${answer}>`,
};

/** The text that is shown for a type, from that of its type arguments. */
const REPLACEMENTS = {
  Directories: () => "string | URL | readonly (string | URL)[]",
  ReplicateInput: (Class) => `WithRefs<ReplicateOptions<${Class}>>`,
  LastCommand: (machine) => `CommandOf<${machine}>`,
  LastQuery: (machine) => `QueryOf<${machine}>`,
  LastResult: (machine) => `ResultOf<${machine}>`,
  LastAnswer: (machine) => `AnswerOf<${machine}>`,
  CommandCall: (machine, options) =>
    `(command: CommandOf<${machine}>, options?: ${options}) => Promise<Proposed<ResultOf<${machine}>>>`,
  QueryCall: (machine, kind, options) =>
    `(query: QueryOf<${machine}>, options?: ${options}) => ${RETURNED[kind](`AnswerOf<${machine}>`)}`,
};

/** The exports that the rewritten text may name although the source does not. */
export const INTRODUCED = "WithRefs PeerRef ReplicateOptions CommandOf QueryOf ResultOf AnswerOf Proposed".split(" ");

const UNWANTED = ["Use", ...HIDDEN, ...OVERLOAD_PARTS, ...Object.keys(REPLACEMENTS)];

/** @returns the first name in a piece of code that only serves the compiler, or undefined. */
export function unwantedName(code) {
  return namesIn(code).find((name) => UNWANTED.includes(name));
}

/** The words of a piece of code, without those of its comments. */
export function namesIn(code) {
  return code.replace(/\/\*.*?\*\/|\/\/[^\n]*/gs, "").match(/\w+/g) ?? [];
}

/** The source of a node, with the types in it rewritten. */
export function acceptedText(node, checker) {
  if (ts.isTypeReferenceNode(node)) {
    const name = node.typeName.getText();
    if (name === "Widened") return widenedText(node, checker);
    const args = (node.typeArguments ?? []).map((argument) => acceptedText(argument, checker));
    if (Object.hasOwn(REPLACEMENTS, name)) return REPLACEMENTS[name](...args);
  }
  const source = node.getSourceFile().text;
  let text = "";
  let at = node.getStart();
  ts.forEachChild(node, (child) => {
    text += source.slice(at, child.getStart()) + acceptedText(child, checker);
    at = child.end;
  });
  return text + source.slice(at, node.end);
}

/** `Widened<Use, Narrow, Wide>` accepts both types, and `Wide` usually includes `Narrow`. */
function widenedText({ typeArguments: [, narrow, wide], parent }, checker) {
  if (wide === undefined) return `WithRefs<${acceptedText(narrow, checker)}>`;
  const wideType = checker.getTypeFromTypeNode(wide);
  // Every cluster sets such a type parameter to its constraint, `PeerRef`.
  if (wideType.isTypeParameter()) return wideType.symbol.declarations[0].constraint.getText();
  const isIncluded = checker.isTypeAssignableTo(checker.getTypeFromTypeNode(narrow), wideType);
  if (isIncluded) return acceptedText(wide, checker);
  const union = `${acceptedText(narrow, checker)} | ${acceptedText(wide, checker)}`;
  return ts.isParameter(parent) ? union : `(${union})`;
}

/** The type parameters that a caller may specify. */
export function shownTypeParameters({ typeParameters = [] }) {
  return typeParameters.filter(({ name, constraint }) => name.text !== "_" && constraint?.getText() !== "Declared");
}

/** Whether an alias is computed from a state machine's overloads. Its comment says more than its definition. */
export function isOpaque(alias) {
  return namesIn(alias.type.getText()).some((name) => OVERLOAD_PARTS.includes(name));
}

/**
 * Whether an overload tells a reader nothing new: it repeats an earlier one for `Parameters<…>`, at most with
 * narrower options, or it only refines a result by a hidden type.
 */
export function isRedundant(code, earlierCodes) {
  const plain = (text) => text.replace(/WithRefs<(\w+)>/g, "$1");
  if (earlierCodes.some((earlier) => plain(earlier) === plain(code))) return true;
  return earlierCodes.length > 0 && namesIn(code).includes("OutputFor");
}
