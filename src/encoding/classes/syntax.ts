import { type AnyNode, parseExpressionAt } from "acorn";
import { unlessThrown } from "../../base/errors/thrown.ts";

// Reads the source of the user's classes.

/** The source is parsed out of its context, so it may refer to `import.meta`, `super` and an outer class's private names. */
const OUT_OF_CONTEXT = {
  ecmaVersion: "latest",
  allowImportExportEverywhere: true,
  allowSuperOutsideMethod: true,
  checkPrivateFields: false,
} as const;

/** A prototype and those that it inherits from, without the `Object.prototype` of any realm. */
export function prototypesFrom(prototype: object | null): object[] {
  const base: object | null = prototype && Object.getPrototypeOf(prototype);
  return prototype === null || base === null ? [] : [prototype, ...prototypesFrom(base)];
}

export function sourceOf(code: object): string {
  return Function.prototype.toString.call(code);
}

/** The syntax tree of an expression; undefined if it cannot be parsed. */
export function parseExpression(source: string): AnyNode | undefined {
  return unlessThrown(() => parseExpressionAt(source, 0, OUT_OF_CONTEXT));
}

export function childrenOf(node: AnyNode): AnyNode[] {
  return Object.values(node)
    .flat()
    .filter((value) => typeof value?.type === "string");
}

export function nameOf(node: AnyNode | undefined): string | undefined {
  return node?.type === "Identifier" ? node.name : undefined;
}

/** Bundlers call an imported helper as `(0, module.helper)(…)`. */
export function functionName(callee: AnyNode): string {
  if (callee.type === "SequenceExpression") return callee.expressions.map(functionName).join("");
  if (callee.type === "MemberExpression") return `${functionName(callee.object)}.${nameOf(callee.property)}`;
  return nameOf(callee) ?? "";
}
