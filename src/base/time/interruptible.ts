/**
 * Makes a generator's `return` and `throw` call `interrupt` first, which must end the generator's wait. Its own would wait
 * for the next value, which may never come.
 */
export function interruptible<Value>(
  values: AsyncGenerator<Value, void, undefined>,
  interrupt: () => void,
): AsyncGenerator<Value, void, undefined> {
  const interrupting =
    <Argument, Result>(end: (argument: Argument) => Result) =>
    (argument: Argument) => {
      interrupt();
      return end.call(values, argument);
    };
  return Object.assign(values, { return: interrupting(values.return), throw: interrupting(values.throw) });
}
