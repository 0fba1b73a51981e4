/**
 * The files of the innermost frames on the stack.
 * @param callee if given, only the frames outside the call of this function count.
 */
export function filesOnStack(frames: number, callee?: (...args: never[]) => unknown): string[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  const filesOf = (_: Error, sites: NodeJS.CallSite[]) => sites.flatMap((site) => site.getFileName() || []);
  // An assignment would throw if the app has frozen the properties.
  Reflect.set(Error, "stackTraceLimit", frames);
  Reflect.set(Error, "prepareStackTrace", filesOf);
  try {
    const trace: { stack?: unknown } = {};
    Error.captureStackTrace(trace, callee);
    return Array.isArray(trace.stack) ? trace.stack : [];
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
    Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  }
}
