import type { AnyNode } from "acorn";
import { loweredFieldOf } from "./lowered-fields.ts";
import { parseExpression, sourceOf } from "./syntax.ts";

/** For source that cannot be parsed: any private name that is not followed by a parenthesis, even in a string. */
const PRIVATE_NAME = /#[\p{ID_Start}$_][\p{ID_Continue}$]*(?![\p{ID_Continue}$]|\s*\()/u;

/** A private field needs a `#`, or a constructor if it is lowered. An escape sequence could spell "constructor". */
const MAY_HAVE_FIELD = /#|constructor|\\/;

/**
 * Returns the name of the first private instance field that a class declares, such as "#total", also if a compiler has
 * lowered it. Base classes, private methods, private accessors and static fields do not count.
 */
export function privateFieldOf(Class: object): string | undefined {
  const source = sourceOf(Class);
  // The first use of the parser takes 10 ms.
  if (/^class\b/.test(source) && !MAY_HAVE_FIELD.test(source)) return undefined;
  const root = parseExpression(source);
  if (root === undefined) return PRIVATE_NAME.exec(source)?.[0];
  if (root.type === "FunctionExpression") return loweredFieldOf(root, root);
  if (root.type !== "ClassExpression") return undefined;
  let initializer: AnyNode | undefined;
  for (const member of root.body.body) {
    if (member.type === "MethodDefinition" && member.kind === "constructor") initializer = member.value;
    if (member.type !== "PropertyDefinition" || member.static) continue;
    if (member.key.type === "PrivateIdentifier") return `#${member.key.name}`;
  }
  return initializer && loweredFieldOf(root, initializer);
}
