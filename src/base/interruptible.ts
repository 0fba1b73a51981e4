/**
 * Makes a generator's `return` call `interrupt` first, which must end the generator's wait. Its own `return` would wait
 * for the next value, which may never come.
 */
export function interruptible<Value>(
  values: AsyncGenerator<Value, void, undefined>,
  interrupt: () => void,
): AsyncGenerator<Value, void, undefined> {
  const finish = values.return.bind(values);
  return Object.assign(values, {
    return: (value: void | PromiseLike<void>) => {
      interrupt();
      return finish(value);
    },
  });
}
