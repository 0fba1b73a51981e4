import type { AnyNode, Identifier, ObjectPattern } from "acorn";
import { keyOf } from "../../../../encoding/classes/declared-fields.ts";
import { childrenOf, functionName, nameOf, parseExpression, sourceOf } from "../../../../encoding/classes/syntax.ts";

/** The fields that a `migrate` may read from its argument `old`. */
export interface ReadsOfOld {
  readonly names: ReadonlySet<string>;
  /** Whether the source proves that it reads no others. It does not if `old` escapes, or is read by a computed name. */
  readonly isComplete: boolean;
}

/** The functions that see only the names of their first argument's properties. */
const SEES_NAMES = /^Object\.(hasOwn|keys|prototype\.hasOwnProperty\.call)$/;
/** The nodes whose value can be that of a child. */
const PASSES_ON = /^(Logical|Sequence|Conditional)Expression$/;
/** The nodes that test or discard the value of a child. */
const DISCARDS = /^(Binary|Unary)Expression$|^(Expression|If)Statement$/;

const cache = new WeakMap<object, ReadsOfOld>();

/** @param prototype that of a class, which may inherit its `migrate` or have none. */
export function readsOfOld(prototype: object | null): ReadsOfOld {
  if (prototype === null) return { names: new Set(), isComplete: true };
  const base = Object.getPrototypeOf(prototype);
  if (!Object.hasOwn(prototype, "migrate")) return readsOfOld(base);
  return cache.getOrInsertComputed(prototype, () => scan(migrateOf(prototype), base));
}

type Code = Extract<AnyNode, { params: unknown }>;

/** The syntax tree of a prototype's own `migrate`; undefined if it has none, or that cannot be parsed. */
export function migrateOf(prototype: object): Code | undefined {
  const method = Object.getOwnPropertyDescriptor(prototype, "migrate")?.value;
  const source = typeof method === "function" ? sourceOf(method) : "";
  const root = parseExpression(`(${source})`) ?? parseExpression(`({${source}})`);
  const nodes: AnyNode[] = root === undefined ? [] : [root];
  // The loop also visits the nodes that it adds.
  for (const node of nodes) {
    if ("params" in node) return node;
    nodes.push(...childrenOf(node));
  }
  return undefined;
}

function scan(code: Code | undefined, base: object | null): ReadsOfOld {
  const reads = { names: new Set<string>(), isComplete: true };
  if (code === undefined) return { ...reads, isComplete: false };
  const nodes = new Map<AnyNode, AnyNode | undefined>([[code, undefined]]);
  // The loop also visits the nodes that it adds. Each maps to its parent.
  for (const node of nodes.keys()) for (const child of childrenOf(node)) nodes.set(child, node);
  const aliases = new Set<Identifier>();

  /** Follows `old` into a parameter or a variable. @returns whether all reads from there are known. */
  function bind(target: AnyNode): boolean {
    if (target.type === "AssignmentPattern") return bind(target.left);
    if (target.type === "Identifier") aliases.add(target);
    return target.type === "Identifier" || (target.type === "ObjectPattern" && destructure(target));
  }

  function destructure({ properties }: ObjectPattern): boolean {
    return properties.map((part) => part.type === "Property" && read(keyOf(part.key, part.computed))).every(Boolean);
  }

  function read(name: string | undefined): boolean {
    if (name !== undefined) reads.names.add(name);
    return name !== undefined && name !== "valueOf";
  }

  /** @param node an expression whose value may be `old`. @returns whether all reads from it are known. */
  function use(node: AnyNode): boolean {
    const parent = nodes.get(node) as AnyNode;
    if (parent.type === "MemberExpression")
      return parent.object === node && read(keyOf(parent.property, parent.computed));
    if (parent.type === "VariableDeclarator") return parent.id === node || bind(parent.id);
    if (parent.type === "AssignmentExpression")
      return parent.left.type === "ObjectPattern" && destructure(parent.left) && use(parent);
    if (parent.type === "CallExpression") return pass(node, parent);
    const isTest = "test" in parent ? parent.test === node : "left" in parent && parent.left === node && isAnd(parent);
    return isTest || DISCARDS.test(parent.type) || (PASSES_ON.test(parent.type) && use(parent));
  }

  function pass(node: AnyNode, { callee, arguments: [first, second] }: AnyNode & { type: "CallExpression" }): boolean {
    if (first === node) return SEES_NAMES.test(functionName(callee));
    const isSuper = callee.type === "MemberExpression" && callee.object.type === "Super";
    if (!isSuper || keyOf(callee.property, callee.computed) !== "migrate") return false;
    const inherited = readsOfOld(base);
    for (const name of inherited.names) reads.names.add(name);
    return inherited.isComplete && second === node && first?.type !== "SpreadElement";
  }

  const [from, old] = code.params;
  const isIndirect = [...nodes.keys()].some((node) => nameOf(node) === "arguments" || nameOf(node) === "eval");
  reads.isComplete = (old === undefined ? from?.type !== "RestElement" : bind(old)) && !isIndirect;
  for (const alias of aliases) for (const node of referencesTo(alias, code)) if (!use(node)) reads.isComplete = false;
  return reads;
}

function isAnd(node: AnyNode): boolean {
  return node.type === "LogicalExpression" && node.operator === "&&";
}

/** The uses of a variable below a node, and perhaps those of others with its name. Minifiers reuse names. */
export function referencesTo(variable: Identifier, node: AnyNode): AnyNode[] {
  if (node.type === "Identifier") return node !== variable && node.name === variable.name ? [node] : [];
  const children = childrenOf(node);
  const declarations = "params" in node ? node.params : children.filter(({ type }) => type === "VariableDeclaration");
  const isOutside = variable.start < node.start || variable.end > node.end;
  if (isOutside && declarations.some((declaration) => declares(declaration, variable.name))) return [];
  const label = "computed" in node && !node.computed ? ("key" in node ? node.key : node.property) : undefined;
  return children.filter((child) => child !== label).flatMap((child) => referencesTo(variable, child));
}

/** Whether a pattern, or a declaration with block scope, binds this name. */
function declares(node: AnyNode, name: string): boolean {
  if (node.type === "Property") return declares(node.value, name);
  if (node.type === "AssignmentPattern") return declares(node.left, name);
  if (node.type === "VariableDeclarator") return declares(node.id, name);
  if (node.type === "VariableDeclaration" && node.kind === "var") return false;
  return nameOf(node) === name || childrenOf(node).some((child) => declares(child, name));
}
