// Rewrites the types that only serve the compiler into what a call accepts and returns.
import ts from "typescript";

/** The types that are exported only so that users' declarations can name them. The reference leaves them out. */
export const HIDDEN = ["IfNarrows", "Matching", "MatchingOutput", "OutputFor"];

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
export const INTRODUCED = "CommandOf QueryOf ResultOf AnswerOf Proposed".split(" ");

const UNWANTED = [...HIDDEN, ...OVERLOAD_PARTS, ...Object.keys(REPLACEMENTS)];

/** @returns the first name in a piece of code that only serves the compiler, or undefined. */
export function unwantedName(code) {
  return namesIn(code).find((name) => UNWANTED.includes(name));
}

/** The words of a piece of code, without those of its comments. */
export function namesIn(code) {
  return code.replace(/\/\*.*?\*\/|\/\/[^\n]*/gs, "").match(/\w+/g) ?? [];
}

/** The source of a node, with the types in it rewritten. */
export function acceptedText(node) {
  if (ts.isTypeReferenceNode(node)) {
    const name = node.typeName.getText();
    const args = (node.typeArguments ?? []).map((argument) => acceptedText(argument));
    if (Object.hasOwn(REPLACEMENTS, name)) return REPLACEMENTS[name](...args);
  }
  const source = node.getSourceFile().text;
  let text = "";
  let at = node.getStart();
  ts.forEachChild(node, (child) => {
    text += source.slice(at, child.getStart()) + acceptedText(child);
    at = child.end;
  });
  return text + source.slice(at, node.end);
}

/** Whether an alias is computed from a state machine's overloads. Its comment says more than its definition. */
export function isOpaque(alias) {
  return namesIn(alias.type.getText()).some((name) => OVERLOAD_PARTS.includes(name));
}

/** Whether an overload tells a reader nothing new: it only refines the result of an earlier one by a hidden type. */
export function isRedundant(code, earlierCodes) {
  return earlierCodes.length > 0 && namesIn(code).includes("OutputFor");
}
