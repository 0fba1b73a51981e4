import type { AnyNode } from "acorn";
import type { ClassFields } from "./class-fields.ts";
import { childrenOf, functionName, nameOf, parseExpression, prototypesFrom, sourceOf } from "./syntax.ts";

/*
 * Finds the fields that a class can have in its source. An instance would not show those that a method adds later, and
 * creating one would run the user's code.
 */

/** The helpers that compilers call as `helper(this, "name", value)` in place of a field's definition. */
export const DEFINES_FIELD = /(publicField|defineProperty|define_property)\d*$/;
/** The functions of flotilla that take `this`. They set no field. */
export const SETS_NO_FIELD = /(^|\.)(idOf|schedule|unschedule|deleteObject|eraseObject)$/;

export function readFields(prototype: object): ClassFields {
  const scan = new Scan();
  const members = new Map<string, "getter" | "method">();
  for (const owner of prototypesFrom(prototype)) {
    const body = sourceOf(owner.constructor ?? Object);
    scan.add(body);
    for (const [name, { value, get, set }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      const sources = [value, get, set].filter((code) => typeof code === "function").map(sourceOf);
      if (sources.length > 0 && !members.has(name)) members.set(name, value === undefined ? "getter" : "method");
      // Mixins and decorators add methods that the class's body lacks.
      for (const source of sources) if (!body.includes(source)) scan.add(source);
    }
  }
  const { names, isComplete, words, initializers, defined, deleted } = scan;
  for (const [name, kind] of members) {
    // An assignment hides a method, but calls a setter.
    if (defined.has(name) || (kind === "method" && initializers.has(name))) members.delete(name);
    else names.delete(name);
  }
  return { names, isComplete, members, deleted, words, initializers };
}

/** Collects the uses of `this` in sources. */
class Scan {
  readonly names = new Set<string>();
  readonly defined = new Set<string>();
  readonly deleted = new Set<string | undefined>();
  readonly words = new Set<string>();
  readonly initializers = new Map<string, string>();
  isComplete = true;
  #source = "";

  /** @param code a class, a function or a method. */
  add(code: string): void {
    for (const source of [`(${code})`, `({${code}})`]) {
      const root = parseExpression(source);
      if (root === undefined) continue;
      this.#source = source;
      this.#visit(root, root);
      return;
    }
    this.isComplete = false;
  }

  #visit(node: AnyNode, parent: AnyNode): void {
    if (node.type === "StaticBlock" || ("static" in node && node.static)) return;
    const word = nameOf(node) ?? stringOf(node);
    if (word !== undefined) this.words.add(word);
    if (node.type === "ThisExpression") this.#useThis(node, parent);
    if (node.type === "UnaryExpression" && node.operator === "delete") this.#delete(node.argument);
    if (node.type === "PropertyDefinition") this.#define(keyOf(node.key, node.computed), node.value);
    if (node.type === "AssignmentExpression" && node.left.type === "MemberExpression") {
      const { object, property, computed } = node.left;
      if (object.type === "ThisExpression") this.#initialize(keyOf(property, computed), node.right);
    }
    for (const child of childrenOf(node)) this.#visit(child, node);
  }

  #useThis(self: AnyNode, parent: AnyNode): void {
    if (parent.type === "MemberExpression" && parent.object === self) {
      if (parent.property.type !== "PrivateIdentifier") this.#use(keyOf(parent.property, parent.computed));
    } else if (parent.type === "CallExpression" && parent.arguments[0] === self) {
      const callee = functionName(parent.callee);
      if (DEFINES_FIELD.test(callee)) this.#define(stringOf(parent.arguments[1]), parent.arguments[2]);
      else if (!SETS_NO_FIELD.test(callee)) this.isComplete = false;
    } else if (!isOnlyRead(parent)) this.isComplete = false;
  }

  #delete(target: AnyNode): void {
    if (target.type === "ChainExpression") this.#delete(target.expression);
    if (target.type !== "MemberExpression") return;
    const name = keyOf(target.property, target.computed);
    if (name !== undefined || target.object.type === "ThisExpression") this.deleted.add(name);
  }

  /** @param name undefined if it is computed. */
  #use(name: string | undefined): void {
    if (name === undefined) this.isComplete = false;
    else this.names.add(name);
  }

  #define(name: string | undefined, value: AnyNode | null | undefined): void {
    this.#use(name);
    if (name !== undefined) this.defined.add(name);
    if (value) this.#initialize(name, value);
  }

  #initialize(name: string | undefined, { start, end }: AnyNode): void {
    if (name !== undefined && !this.initializers.has(name)) this.initializers.set(name, this.#source.slice(start, end));
  }
}

/** Matches the parent of `this` in `{ ...this }` and `const { name } = this`. */
function isOnlyRead(parent: AnyNode): boolean {
  return (
    parent.type === "SpreadElement" || (parent.type === "VariableDeclarator" && parent.id.type === "ObjectPattern")
  );
}

/** The name of a property; undefined if it is computed. */
export function keyOf(key: AnyNode, isComputed: boolean): string | undefined {
  return stringOf(key) ?? (isComputed ? undefined : nameOf(key));
}

/** The value of a string literal; undefined for any other node. */
export function stringOf(node: AnyNode | undefined): string | undefined {
  return node?.type === "Literal" && typeof node.value === "string" ? node.value : undefined;
}
