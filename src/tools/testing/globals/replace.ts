export type AnyFunction = (...args: never[]) => unknown;

const replacements = new WeakSet<AnyFunction>();

/**
 * Puts a proxy in the place of a function, which so keeps its properties. It does nothing if the proxy is still there, and can
 * therefore be repeated after fake timers have come or gone.
 */
export function intercept(owner: object, name: string, handler: ProxyHandler<AnyFunction>): void {
  const real: AnyFunction = Reflect.get(owner, name);
  if (typeof real !== "function" || replacements.has(real)) return;
  const value = new Proxy(real, handler);
  replacements.add(value);
  Object.defineProperty(owner, name, { value, writable: true, configurable: true });
}

/** Replaces functions of `owner` with virtual ones. They forward to the real ones whenever `find` returns undefined. */
export function replace<Found>(
  owner: object,
  find: (callee: AnyFunction, name: string) => Found | undefined,
  virtuals: Record<string, (found: Found, ...args: never[]) => unknown>,
): void {
  for (const [name, virtual] of Object.entries(virtuals)) {
    const apply = (real: AnyFunction, self: unknown, args: never[]): unknown => {
      const found = find(apply, name);
      return found === undefined ? Reflect.apply(real, self, args) : virtual(found, ...args);
    };
    intercept(owner, name, { apply });
  }
}
