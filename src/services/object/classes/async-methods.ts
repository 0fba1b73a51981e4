import { parseExpression, prototypesFrom, sourceOf } from "../../../encoding/classes/syntax.ts";

/** The body that tsc and esbuild give an async method for targets before ES2017. */
const LOWERED = /^[^{]*\{\s*return (\w+\.)?(__awaiter|__async)\(this\b/;

/** The name of an async method that the instances of a class have. Its writes after an `await` would be lost. */
export function asyncMethodOf(prototype: object): string | undefined {
  const seen = new Set(["constructor"]);
  for (const owner of prototypesFrom(prototype)) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      if (!seen.has(name) && typeof value === "function" && isAsync(value)) return name;
      seen.add(name);
    }
    const hidden = privateAsyncMethodOf(sourceOf(owner.constructor ?? Object));
    if (hidden !== undefined) return hidden;
  }
  return undefined;
}

function isAsync(method: object): boolean {
  return Reflect.get(method, Symbol.toStringTag)?.startsWith("Async") || LOWERED.test(sourceOf(method));
}

function privateAsyncMethodOf(source: string): string | undefined {
  const root = /async[\s*]*#/.test(source) ? parseExpression(source) : undefined;
  if (root?.type !== "ClassExpression") return undefined;
  for (const member of root.body.body) {
    if (member.type !== "MethodDefinition" || member.static || !member.value.async) continue;
    if (member.key.type === "PrivateIdentifier") return `#${member.key.name}`;
  }
  return undefined;
}
