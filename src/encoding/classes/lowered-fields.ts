import type { AnyNode, CallExpression, ClassExpression, FunctionExpression } from "acorn";
import { childrenOf, functionName, nameOf } from "./syntax.ts";

/*
 * For targets before ES2022, compilers keep a private field in a WeakMap W outside the class. Minifiers rename W and the
 * helpers, so the calls are recognised by their shape:
 *
 *            the constructor adds a field       a method reads it     the constructor adds the brand
 *   tsc      W.set(this, value)                 get(object, W, "f")   W.add(this)
 *   esbuild  add(this, W, value), add(this, W)  get(object, W)        add(this, W)
 *   swc      add(this, W, descriptor)           get(object, W)        add(this, W)
 *   Babel    add(this, W, value)                get(W, object)        add(this, W)
 *
 * The brand is a WeakSet that guards the private methods. Their bodies are moved out of the class.
 */

/** The names that compilers and minifiers generate. */
const GENERATED = /^(_|..?$)/;
/** The helpers that add a field, if they are not minified. */
const ADDS_FIELD = /^_+(privateAdd|classPrivateFieldInitSpec|class_private_field_init)/;

interface Call {
  readonly node: CallExpression;
  /** The name of each argument that is a variable from outside the class, with a generated name. */
  readonly outer: readonly (string | undefined)[];
  /** The same for W in `W.method()`. */
  readonly receiver: string | undefined;
  /** The name of the function, or ".method". */
  readonly callee: string;
  /** The function or class that `this` belongs to. */
  readonly owner: AnyNode;
}

/** A call in the constructor that pairs `this` with an outer variable. */
interface Pairing {
  readonly variable: string;
  readonly helper: string;
  readonly value: AnyNode | undefined;
}

/** Returns the name of the first lowered private instance field of a class, given its constructor. */
export function loweredFieldOf(root: ClassExpression | FunctionExpression, initializer: AnyNode): string | undefined {
  const calls = [...callsIn(root, root, new Set())];
  const pairings = calls.filter(({ owner }) => owner === initializer).flatMap(pairingOf);
  const brand = pairings.find(
    ({ variable, helper, value }) =>
      value === undefined &&
      calls.some(({ callee, outer }) => callee !== helper && outer[1] === variable && outer.length > 2),
  );
  const field = pairings.find(
    (pairing) =>
      calls.some((call) => reads(call, pairing)) ||
      (pairing.value !== undefined && (ADDS_FIELD.test(pairing.helper) || isDecorated(pairing.value))) ||
      // The only reads may be in private methods, which are not part of the source.
      (pairing !== brand &&
        pairing.helper === (brand?.helper === ".add" ? ".set" : brand?.helper) &&
        !calls.some(({ node }) => callsMethod(node, pairing.variable))),
  );
  if (field === undefined) return undefined;
  const prefix = `_${root.id?.name.replace(/^_/, "")}_`;
  const { variable } = field;
  return `#${variable.startsWith(prefix) ? variable.slice(prefix.length) : variable.replace(/^_(?=.)/, "")}`;
}

function pairingOf({ node, outer, receiver, callee: helper }: Call): Pairing[] {
  const [first, second, third] = node.arguments;
  if (first?.type !== "ThisExpression") return [];
  if (receiver !== undefined && [".set", ".add"].includes(helper))
    return [{ variable: receiver, helper, value: second }];
  const variable = outer[1];
  if (variable === undefined || helper.startsWith(".") || isAccessorDescriptor(third)) return [];
  return [{ variable, helper, value: third }];
}

function reads({ node, outer, receiver, callee }: Call, { variable, helper, value }: Pairing): boolean {
  const [, second, third] = node.arguments;
  if (receiver === variable) return callee === ".get" && helper === ".set";
  if (third !== undefined) return outer[1] === variable && third.type === "Literal" && third.value === "f";
  if (callee === helper || callee.startsWith(".") || helper.startsWith(".")) return false;
  // Without a value, `f(W, this)` is esbuild's `#method in this`.
  return outer[1] === variable || (outer[0] === variable && second?.type === "ThisExpression" && value !== undefined);
}

/** Matches `get(object, W, method).call(…)`. Before version 0.21, esbuild has a brand for each private method. */
function callsMethod({ callee }: CallExpression, variable: string): boolean {
  if (callee.type !== "MemberExpression" || callee.object.type !== "CallExpression") return false;
  const [, brand, method] = callee.object.arguments;
  return nameOf(brand) === variable && method?.type === "Identifier";
}

/** Matches esbuild's `runInitializers(array, flags, this)`: the value of a decorated `accessor`, which a helper reads. */
function isDecorated(value: AnyNode): boolean {
  if (value.type !== "CallExpression") return false;
  const [, flags, self] = value.arguments;
  return flags?.type === "Literal" && typeof flags.value === "number" && self?.type === "ThisExpression";
}

/** Matches `{ get, set }`, with which swc adds a private accessor as if it were a field. */
function isAccessorDescriptor(value: AnyNode | undefined): boolean {
  if (value?.type !== "ObjectExpression") return false;
  return (
    value.properties.map((each) => each.type === "Property" && !each.method && nameOf(each.key)).join() === "get,set"
  );
}

/** All calls below a node, in the order of the source. */
function* callsIn(node: AnyNode, outerOwner: AnyNode, outerLocals: ReadonlySet<string>): Generator<Call> {
  const isScope = "params" in node || node.type === "ClassExpression" || node.type === "ClassDeclaration";
  const locals = isScope ? new Set([...outerLocals, ...declaredIn(node)]) : outerLocals;
  const owner = isScope && node.type !== "ArrowFunctionExpression" ? node : outerOwner;
  if (node.type === "CallExpression") {
    const outerName = (each: AnyNode) => {
      const name = nameOf(each);
      return name !== undefined && GENERATED.test(name) && !locals.has(name) ? name : undefined;
    };
    const { callee } = node;
    const isMethod = callee.type === "MemberExpression";
    yield {
      node,
      owner,
      outer: node.arguments.map(outerName),
      receiver: isMethod ? outerName(callee.object) : undefined,
      callee: isMethod ? `.${nameOf(callee.property)}` : functionName(callee),
    };
  }
  for (const child of childrenOf(node)) yield* callsIn(child, owner, locals);
}

/** The names that a function or class declares, outside nested functions. Block scopes are not distinguished. */
function* declaredIn(node: AnyNode): Generator<string> {
  if ("id" in node && node.id) yield* boundBy(node.id);
  if ("params" in node) for (const parameter of node.params) yield* boundBy(parameter);
  for (const child of childrenOf(node)) if (!("params" in child)) yield* declaredIn(child);
}

function* boundBy(pattern: AnyNode): Generator<string> {
  if (pattern.type === "Identifier") yield pattern.name;
  else if (pattern.type === "AssignmentPattern") yield* boundBy(pattern.left);
  else if (pattern.type === "Property") yield* boundBy(pattern.value);
  else for (const child of childrenOf(pattern)) yield* boundBy(child);
}
