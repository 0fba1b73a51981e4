/** The functions that settle a call. */
export interface Outcome<Value> {
  resolve(value: Value): void;
  reject(error: unknown): void;
}

/** A promise and the functions that settle it: `Promise.withResolvers`, which Node 20 lacks. */
export function deferred<Value = void>() {
  let resolve: (value: Value) => void = () => {};
  let reject: (error: unknown) => void = () => {};
  const promise = new Promise<Value>((onResolve, onReject) => {
    resolve = onResolve;
    reject = onReject;
  });
  return { promise, resolve, reject };
}
