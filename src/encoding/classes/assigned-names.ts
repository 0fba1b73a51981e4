import type { AnyNode } from "acorn";
import { keyOf, SETS_NO_FIELD, stringOf } from "./declared-fields.ts";
import { childrenOf, functionName } from "./syntax.ts";

const BRANCHES = ["IfStatement", "ConditionalExpression", "LogicalExpression", "SwitchStatement"];

/** The fields that this code names where it changes `this`, as in `this.total = 0` and `Object.assign(this, { total })`. */
export function assignedIn(code: Iterable<AnyNode>): Set<string> {
  const names = new Set<string | undefined>();
  for (const node of descendantsOf(code)) {
    if (node.type === "AssignmentExpression") names.add(fieldOf(node.left));
    else if (node.type === "UpdateExpression") names.add(fieldOf(node.argument));
    else if (node.type === "UnaryExpression" && node.operator === "delete") names.add(fieldOf(node.argument));
    else if (node.type === "CallExpression" && node.arguments[0]?.type === "ThisExpression") {
      if (SETS_NO_FIELD.test(functionName(node.callee))) continue;
      for (const name of node.arguments.flatMap(namesIn)) names.add(name);
    }
  }
  names.delete(undefined);
  return names as Set<string>;
}

/** Whether a part of this code runs only under a condition. */
export function hasBranches(code: Iterable<AnyNode>): boolean {
  return descendantsOf(code).some(({ type }) => BRANCHES.includes(type));
}

/** Whether an initial value certainly gives its object no key in a unique index: it is null, undefined or an empty list. */
export function isBlank(value: AnyNode | null | undefined): boolean {
  switch (value?.type) {
    case undefined:
      return true;
    case "Literal":
      return value.raw === "null";
    case "Identifier":
      return value.name === "undefined";
    case "UnaryExpression":
      return value.operator === "void";
    case "ArrayExpression":
      return value.elements.length === 0;
    case "NewExpression":
      return functionName(value.callee) === "Set" && value.arguments.length === 0;
    default:
      return false;
  }
}

/** The `name` in `this.name` and `this.name.part`. */
function fieldOf(target: AnyNode): string | undefined {
  if (target.type !== "MemberExpression") return undefined;
  return target.object.type === "ThisExpression" ? keyOf(target.property, target.computed) : fieldOf(target.object);
}

/** The names that an argument may stand for: its strings, or the keys of an object literal. */
function namesIn(argument: AnyNode): (string | undefined)[] {
  if (argument.type === "Property") return [keyOf(argument.key, argument.computed)];
  return [stringOf(argument), ...Array.from(childrenOf(argument), namesIn).flat()];
}

function descendantsOf(code: Iterable<AnyNode>): AnyNode[] {
  const nodes = [...code];
  // The loop also visits the nodes that it adds.
  for (const node of nodes) for (const child of childrenOf(node)) nodes.push(child);
  return nodes;
}
