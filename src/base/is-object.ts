/** Whether a value is an object or an array, and neither null nor a function. */
export function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}
