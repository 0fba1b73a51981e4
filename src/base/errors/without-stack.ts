/**
 * Creates an error without a stack. Calls may fail by the thousands, when there are too many or the leader is lost, and capturing a
 * stack takes several times as long as the rest of a failing call. The stack would only show the event loop anyway.
 */
export function withoutStack<Made extends Error>(make: () => Made): Made {
  const { stackTraceLimit } = Error;
  // An assignment would throw if the app has frozen the property.
  Reflect.set(Error, "stackTraceLimit", 0);
  try {
    return make();
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  }
}
