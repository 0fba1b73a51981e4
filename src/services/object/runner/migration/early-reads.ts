import type { AnyNode } from "acorn";
import { assignedIn } from "../../../../encoding/classes/assigned-names.ts";
import { keyOf } from "../../../../encoding/classes/declared-fields.ts";
import { childrenOf, nameOf, prototypesFrom } from "../../../../encoding/classes/syntax.ts";
import { migrateOf, referencesTo } from "./reads-of-old.ts";

// Destructuring reads `old` before any step has run, so only the source shows which step uses the value.

const cache = new WeakMap<object, readonly string[]>();

/** The fields that a `migrate` destructures from `old`, and uses after a step that may have changed them. */
export function earlyReadsOf(prototype: object): readonly string[] {
  return cache.getOrInsertComputed(prototype, () => prototypesFrom(prototype).flatMap(scan));
}

function scan(prototype: object): string[] {
  const code = migrateOf(prototype);
  const [from, second] = code?.params ?? [];
  if (code === undefined || from === undefined || second === undefined) return [];
  const old = withoutDefault(second);
  const statements = statementsOf(code.body);
  const uses = (pattern: AnyNode, node: AnyNode) =>
    variablesOf(pattern).some((name) => referencesTo(name, node).length > 0);
  const isStep = (node: AnyNode) => node.type === "SwitchCase" || uses(from, node);
  const variables = statements.flatMap((node) => (node.type === "VariableDeclaration" ? node.declarations : []));
  const ofOld = variables.filter(({ init }) => init?.type === "Identifier" && init.name === nameOf(old));
  return [old, ...ofOld.map(({ id }) => id)].flatMap((pattern) => {
    const steps = statements.filter((node) => node.start > pattern.end && isStep(node));
    return (pattern.type === "ObjectPattern" ? pattern.properties : []).flatMap((part) => {
      const field = part.type === "Property" ? keyOf(part.key, part.computed) : undefined;
      if (field === undefined) return [];
      // Any step may change the field through another method.
      const step = steps.find((node) => assignedIn([node]).has(field)) ?? steps[0];
      return step && statements.some((node) => node.start >= step.end && uses(part, node)) ? [field] : [];
    });
  });
}

/** The parts of a body that run one after another. Minifiers join statements with commas. */
function statementsOf(node: AnyNode): AnyNode[] {
  if (node.type === "SwitchStatement") return node.cases;
  const isList = ["BlockStatement", "ExpressionStatement", "SequenceExpression"].includes(node.type);
  return isList ? childrenOf(node).flatMap(statementsOf) : [node];
}

function variablesOf(pattern: AnyNode): (AnyNode & { type: "Identifier" })[] {
  if (pattern.type === "Identifier") return [pattern];
  if (pattern.type === "Property") return variablesOf(pattern.value);
  return pattern.type === "AssignmentPattern" ? variablesOf(pattern.left) : childrenOf(pattern).flatMap(variablesOf);
}

function withoutDefault(parameter: AnyNode): AnyNode {
  return parameter.type === "AssignmentPattern" ? parameter.left : parameter;
}
