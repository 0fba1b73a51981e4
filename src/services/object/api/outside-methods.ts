import { perThread } from "../common/per-thread.ts";

/**
 * Makes every method of one of the app's classes throw, and fail the running call, if an object's method calls it. It throws
 * before the method begins: an async one would return a rejected promise, which nobody handles.
 * @param harmless the methods that neither read nor change the stored state.
 */
export function refuseWithinMethods(
  { prototype }: { readonly prototype: object },
  harmless: readonly string[] = [],
): void {
  for (const [name, { value: method }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (typeof method !== "function" || name === "constructor" || harmless.includes(name)) continue;
    function guarded(this: unknown, ...args: unknown[]): unknown {
      perThread().scope?.onCallOfApp(name);
      return Reflect.apply(method, this, args);
    }
    Object.defineProperties(guarded, { name: { value: name }, length: { value: method.length } });
    Object.defineProperty(prototype, name, { value: guarded });
  }
}
