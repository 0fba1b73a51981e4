/** A method of a class in a skeleton. */
export interface Method {
  readonly name: string;
  readonly comment: string;
  /** The type of each parameter, by name. */
  readonly parameters: Readonly<Record<string, string>>;
  /** The type of the result. A constructor has none. */
  readonly returns?: string;
  /** Default: it throws an error that names the part of the lab with which the comment begins. */
  readonly body?: string;
}

/** The method in TypeScript, or in JavaScript with JSDoc types. */
export function methodText({ name, comment, parameters, returns, body }: Method, isTypeScript: boolean): string {
  const typed = Object.entries(parameters);
  const tags = typed.map(([parameter, type]) => `@param {${type}} ${parameter}`);
  if (returns !== undefined) tags.push(`@returns {${returns}}`);
  const list = typed.map(([parameter, type]) => (isTypeScript ? `${parameter}: ${type}` : parameter)).join(", ");
  const prefix = returns?.startsWith("Promise") ? "async " : "";
  const signature = `${prefix}${name}(${list})${isTypeScript && returns !== undefined ? `: ${returns}` : ""}`;
  const unwritten = `throw new Error("${name} is not written yet: it belongs to part ${comment.split(":")[0]}");`;
  const doc = [...comment.split("\n"), ...(isTypeScript ? [] : tags)].map((line) => ` * ${line}`);
  return ["/**", ...doc, " */", `${signature} {`, `  ${body ?? unwritten}`, "}"].map((line) => `  ${line}`).join("\n");
}
