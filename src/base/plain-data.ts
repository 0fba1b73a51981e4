/** Whether objects with this prototype are plain: neither arrays nor instances of a class. */
export function isPlain(prototype: unknown): boolean {
  // The last case is the Object.prototype of another realm. Test runners have several realms.
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Formats a key as a path segment. */
export function pathStep(key: string | number): string {
  if (typeof key === "number") return `[${key}]`;
  return /^[A-Za-z_$][\w$]*$/.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`;
}
