import { createHash } from "node:crypto";
import type { AnyNode, FunctionExpression } from "acorn";
import { assignedIn, hasBranches, isBlank } from "./assigned-names.ts";
import { DEFINES_FIELD, keyOf, SETS_NO_FIELD, stringOf } from "./declared-fields.ts";
import { childrenOf, functionName, nameOf, parseExpression, sourceOf } from "./syntax.ts";

/** What the constructor of a class gives its objects. It is known from the start, so that no query needs the user's code. */
export interface Constructed {
  /**
   * Whether the source proves that every object gets the same fields. It does not if the constructor sets one under a
   * condition, computes a name, or passes `this` on.
   */
  readonly isFixed: boolean;
  /**
   * The `declared` of the class's layout; see store/layouts.ts. If the fields are fixed, these are their names. Otherwise
   * it is one fingerprint, of the constructor and of the fields of a sample object.
   */
  readonly declared: readonly string[];
  /** The fields that it sets unconditionally, and those of the sample object. */
  readonly names: readonly string[];
  /** The fields that its source names, and that only some objects may get. */
  readonly conditional: readonly string[];
  /** The fields whose initial value is certainly no key of a unique index. */
  readonly blank: readonly string[];
  /** The fields that the source of `migrate` assigns. */
  readonly migrated: readonly string[];
}

/** The expression that certainly gives a field its value. */
export interface Initializer {
  readonly node: AnyNode;
  /** The text to which the node's positions refer. */
  readonly source: string;
  /** The variables of the constructor in which it stands. */
  readonly locals: ReadonlySet<string>;
  /** False if other code of the constructor uses the field, and so may change the value. */
  readonly isFinal: boolean;
}

type Constructor = new (id: string) => object;

/** @param sample shows the fields of `Object.assign(this, DEFAULTS)`, which the source does not. */
export function readConstructed(Class: Constructor, sample: object = {}): Constructed {
  const scan = scanOf(Class);
  const names = [...scan.names];
  const migrated = scan.migrated();
  if (scan.isFixed) return { isFixed: true, declared: names, names, conditional: [], blank: scan.blank(), migrated };
  const sampled = Object.keys(sample);
  return {
    isFixed: false,
    declared: [scan.fingerprint(sampled)],
    names: [...new Set([...names, ...sampled])],
    conditional: scan.conditional(sampled),
    blank: [],
    migrated,
  };
}

/** For the class of `replicate`, which has no layouts. */
export function readSingleConstructed(Class: Constructor): Constructed {
  return { isFixed: false, declared: [], names: [...scanOf(Class).names], conditional: [], blank: [], migrated: [] };
}

/** The enumerable fields to which the source certainly gives a value. It runs no constructor. */
export function readInitialized(Class: Constructor): string[] {
  return [...scanOf(Class).initialized];
}

/** By field, the last initializer that runs unconditionally. It runs no constructor. */
export function readInitializers(Class: Constructor): Map<string, Initializer> {
  return scanOf(Class).initializers();
}

const LOCKS = /^Object\.(freeze|seal|preventExtensions)$/;

/** Undefined unless the initializer is an object literal that names the key. */
export function initializerOfKey(initializer: Initializer, key: string): Initializer | undefined {
  const { node } = initializer;
  const literal = node.type === "CallExpression" && LOCKS.test(functionName(node.callee)) ? node.arguments[0] : node;
  if (literal?.type !== "ObjectExpression") return undefined;
  const property = literal.properties
    .filter((one) => one.type === "Property")
    .findLast((one) => keyOf(one.key, one.computed) === key);
  return property && { ...initializer, node: property.value };
}

function scanOf(Class: Constructor): ConstructorScan {
  const scan = new ConstructorScan(Class.prototype);
  const chain: object[] = [];
  // These are what `new` and `super()` call. A prototype's `constructor` may be missing, or bypass a decorator's wrapper.
  for (let link: object = Class; link !== Function.prototype && link !== Object && link !== null;) {
    chain.unshift(link);
    link = Object.getPrototypeOf(link);
  }
  for (const link of chain) scan.add(`(${sourceOf(link)})`);
  return scan;
}

/** Whether the `declared` of a layout is a fingerprint, and so does not name the fields. */
export function isFingerprint([first = ""]: readonly string[]): boolean {
  return /^#[0-9a-f]{16}$/.test(first);
}

/** Reads the code that initializes an instance, base classes first. */
class ConstructorScan {
  /** The fields that it sets unconditionally. */
  readonly names = new Set<string>();
  /** Those of them that are enumerable, get a value other than `undefined`, and follow no `return`. */
  readonly initialized = new Set<string>();
  isFixed = true;
  #mayHaveReturned = false;
  readonly #prototype: object;
  /** Those of `names` that get a value which is not blank. */
  readonly #filled = new Set<string>();
  /** The statements and initializers that do more than set such a field. */
  readonly #others: AnyNode[] = [];
  readonly #methods: (readonly [name: string | undefined, code: AnyNode])[] = [];
  readonly #initializers = new Map<string, Omit<Initializer, "isFinal">>();
  /** Those of the code that is being read. */
  #context: Pick<Initializer, "source" | "locals"> = { source: "", locals: new Set() };

  constructor(prototype: object) {
    this.#prototype = prototype;
  }

  /** @param source that of a class, or of a function that serves as one. */
  add(source: string): void {
    const code = parseExpression(source);
    this.#context = { source, locals: new Set() };
    if (code?.type === "FunctionExpression") this.#addConstructor(code);
    else if (code?.type === "ClassExpression") this.#addMembers(code.body.body);
    else this.isFixed = false;
  }

  /** A hash of the fields, of the other code, and of the methods that it names. Formatting and minifying do not change it. */
  fingerprint(sampled: readonly string[]): string {
    const hash = createHash("sha256").update(JSON.stringify([[...this.names].sort(), sampled.toSorted()]));
    const reached = new Set(this.#others);
    const visit = (node: AnyNode): void => {
      const key = node.type === "MemberExpression" || node.type === "Property" ? keyIn(node) : undefined;
      const detail = node.type === "Literal" ? String(node.value) : "operator" in node ? node.operator : key;
      hash.update(`${node.type} ${node.type === "TemplateElement" ? node.value.raw : detail}\n`);
      for (const [name, code] of this.#methods) if (key !== undefined && name === key) reached.add(code);
      for (const child of childrenOf(node)) visit(child);
    };
    // The loop also visits the methods that it adds.
    for (const node of reached) visit(node);
    return `#${hash.digest("hex").slice(0, 16)}`;
  }

  /** See `Constructed.conditional`. */
  conditional(sampled: readonly string[]): string[] {
    const code = this.#withMethods(this.#others);
    const certain = new Set([...this.names, ...(hasBranches(code) ? [] : sampled)]);
    return [...assignedIn(code)].filter((name) => !certain.has(name));
  }

  /** See `Constructed.blank`. */
  blank(): string[] {
    const assigned = assignedIn(this.#others);
    return [...this.names].filter((name) => !this.#filled.has(name) && !assigned.has(name));
  }

  /** See `Constructed.migrated`. */
  migrated(): string[] {
    const code = this.#methods.filter(([name]) => name === "migrate").map(([, method]) => method);
    return [...assignedIn(this.#withMethods(code))];
  }

  /** See {@link readInitializers}. */
  initializers(): Map<string, Initializer> {
    const used = new Set([...this.#withMethods(this.#others)].flatMap(nodesOf).map((node) => this.#fieldOf(node)));
    return new Map(Array.from(this.#initializers, ([name, one]) => [name, { ...one, isFinal: !used.has(name) }]));
  }

  /** This code, and the methods of `this` that it uses. */
  #withMethods(code: readonly AnyNode[]): Set<AnyNode> {
    const reached = new Set(code);
    const visit = (node: AnyNode): void => {
      const key = node.type === "MemberExpression" && node.object.type === "ThisExpression" ? keyIn(node) : undefined;
      for (const [name, method] of this.#methods) if (key !== undefined && name === key) reached.add(method);
      for (const child of childrenOf(node)) visit(child);
    };
    // The loop also visits the methods that it adds.
    for (const node of reached) visit(node);
    return reached;
  }

  #addMembers(members: readonly AnyNode[]): void {
    let code: FunctionExpression | undefined;
    for (const member of members) {
      if (member.type === "PropertyDefinition" && !member.static) this.#set(keyIn(member), member.value, member);
      if (member.type !== "MethodDefinition" || member.static) continue;
      if (member.kind === "constructor") code = member.value;
      else this.#methods.push([keyIn(member), member.value]);
    }
    if (code !== undefined) this.#addConstructor(code);
  }

  #addConstructor({ params, body }: FunctionExpression): void {
    const declared = nodesOf(body).flatMap((node) => ("id" in node && node.id ? [node.id] : []));
    const names = [...params, ...declared].flatMap(nodesOf).flatMap((node) => nameOf(node) ?? []);
    this.#context = { ...this.#context, locals: new Set(["arguments", ...names]) };
    for (const parameter of params) if (!this.#keepsFields(parameter)) this.#addOther(parameter, false);
    this.#step(body);
  }

  /** @param node always runs, unless the constructor has thrown or returned. */
  #step(node: AnyNode): void {
    if (node.type === "BlockStatement" || node.type === "ExpressionStatement" || node.type === "SequenceExpression") {
      for (const child of childrenOf(node)) this.#step(child);
    } else if (
      node.type === "AssignmentExpression" &&
      node.operator === "=" &&
      this.#fieldOf(node.left) !== undefined
    ) {
      this.#set(this.#fieldOf(node.left), node.right, node);
    } else if (node.type === "CallExpression" && takesThis(node, DEFINES_FIELD)) {
      this.#set(stringOf(node.arguments[1]), node.arguments[2], node);
    } else if (node.type === "CallExpression" && node.callee.type === "Super") {
      // Only here is its result, which is `this`, certainly unused.
      this.#addOther(
        node,
        node.arguments.every((argument) => this.#keepsFields(argument)),
      );
    } else this.#addOther(node, this.#keepsFields(node));
  }

  /** @param name undefined if it is computed. */
  #set(name: string | undefined, value: AnyNode | null | undefined, whole: AnyNode): void {
    if (name === undefined || (value && !this.#keepsFields(value))) this.#addOther(whole, false);
    if (name === undefined) return;
    this.names.add(name);
    if (!isBlank(value)) this.#filled.add(name);
    if (!this.#mayHaveReturned && givesValue(value, whole)) this.initialized.add(name);
    else this.initialized.delete(name);
    if (value && !this.#mayHaveReturned && !takesDescriptor(whole))
      this.#initializers.set(name, { ...this.#context, node: value });
    else this.#initializers.delete(name);
  }

  #addOther(node: AnyNode, keepsFields: boolean): void {
    this.#others.push(node);
    this.isFixed &&= keepsFields;
    this.#mayHaveReturned ||= mayReturn(node);
  }

  /** Whether this code certainly neither adds nor removes a field, nor skips the rest of the constructor. */
  #keepsFields(node: AnyNode): boolean {
    const keeps = (child: AnyNode) => this.#keepsFields(child);
    if (node.type === "ThisExpression" || node.type === "Super" || node.type === "ReturnStatement") return false;
    if (node.type === "UnaryExpression" && node.operator === "delete") return false;
    if (node.type === "Identifier" && node.name === "eval") return false;
    // A function that is called as `this.name()` receives `this`.
    const callee = node.type === "CallExpression" ? node.callee : "tag" in node ? node.tag : undefined;
    if (callee !== undefined && this.#fieldOf(callee) !== undefined) return false;
    if (node.type === "CallExpression" && takesThis(node, SETS_NO_FIELD)) return node.arguments.slice(1).every(keeps);
    const field = this.#fieldOf(node);
    return field === undefined ? childrenOf(node).every(keeps) : this.names.has(field);
  }

  /** The name in `this.name`, unless it belongs to an accessor or a method. */
  #fieldOf(node: AnyNode): string | undefined {
    if (node.type !== "MemberExpression" || node.object.type !== "ThisExpression") return undefined;
    const name = keyOf(node.property, node.computed);
    return name === undefined || name in this.#prototype ? undefined : name;
  }
}

/** @param whole the code that sets the field. For `Object.defineProperty`, `value` is the descriptor. */
function givesValue(value: AnyNode | null | undefined, whole: AnyNode): boolean {
  if (!takesDescriptor(whole)) return isValue(value);
  const properties = value?.type === "ObjectExpression" ? value.properties : [];
  const parts = new Map(properties.flatMap((part) => (part.type === "Property" ? [[keyIn(part), part.value]] : [])));
  const enumerable = parts.get("enumerable");
  return enumerable?.type === "Literal" && enumerable.value === true && isValue(parts.get("value"));
}

function takesDescriptor(node: AnyNode): boolean {
  return node.type === "CallExpression" && /^(Object|Reflect)\./.test(functionName(node.callee));
}

/** A node and all its descendants. */
function nodesOf(node: AnyNode): AnyNode[] {
  return [node, ...childrenOf(node).flatMap(nodesOf)];
}

function isValue(node: AnyNode | null | undefined): boolean {
  return !!node && nameOf(node) !== "undefined" && !(node.type === "UnaryExpression" && node.operator === "void");
}

function mayReturn(node: AnyNode): boolean {
  return node.type === "ReturnStatement" || (!("params" in node) && childrenOf(node).some(mayReturn));
}

function takesThis(call: Extract<AnyNode, { type: "CallExpression" }>, callee: RegExp): boolean {
  return call.arguments[0]?.type === "ThisExpression" && callee.test(functionName(call.callee));
}

/** The name of a member or a property; undefined if it is computed. */
function keyIn(node: Extract<AnyNode, { computed: boolean }>): string | undefined {
  const key = "key" in node ? node.key : node.property;
  return key.type === "PrivateIdentifier" ? `#${key.name}` : keyOf(key, node.computed);
}
