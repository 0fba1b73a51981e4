import { fileURLToPath } from "node:url";
import { ownModule } from "../../../home.ts";

/** Enough frames to get past flotilla's spies and proxies. */
const FRAMES = 20;

/** The file of the innermost function on the stack that belongs neither to flotilla nor to Node.js. */
export function callerFile(): string | undefined {
  const own = fileURLToPath(new URL("./", ownModule("index")));
  const file = filesOnStack()
    .map((name) => (name.startsWith("file:") ? fileURLToPath(name) : name))
    .find((name) => !name.startsWith(own) && !name.startsWith("node:"));
  return file?.startsWith("data:") ? "a data: URL" : file;
}

function filesOnStack(): string[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  const filesOf = (_: Error, frames: NodeJS.CallSite[]) => frames.flatMap((frame) => frame.getFileName() || []);
  // An assignment would throw if the app has frozen the properties.
  Reflect.set(Error, "stackTraceLimit", FRAMES);
  Reflect.set(Error, "prepareStackTrace", filesOf);
  try {
    const trace: { stack?: unknown } = {};
    Error.captureStackTrace(trace);
    return Array.isArray(trace.stack) ? trace.stack : [];
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
    Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  }
}
