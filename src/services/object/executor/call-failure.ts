import { RaftError, type RaftErrorCode } from "../../../base/errors/errors.ts";
import { describeThrown, type ErrorDescription, withDetails } from "../../../base/errors/thrown.ts";
import type { Failure, FeatureHost } from "./feature-host.ts";

/** flotilla's refusals of the code or the data. A taken key is the app's own refusal, and health checks the cluster by itself. */
const REFUSALS: readonly unknown[] = [
  "ERR_MACHINE_MODULE",
  "ERR_MACHINE_THREW",
  "ERR_MACHINE_STUCK",
  "ERR_LIMIT_EXCEEDED",
  "ERR_INDEX_UNAVAILABLE",
  "ERR_INVALID_COMMAND",
  "ERR_INVALID_OPTION",
  "ERR_READ_ONLY",
] satisfies RaftErrorCode[];
/** Names, since an error from another thread loses its class, and a validation library's error may extend `TypeError`. */
const BUGS = ["TypeError", "ReferenceError", "SyntaxError", "URIError", "InvariantError"];
/** Apps throw a `RangeError` on purpose, so only these messages of V8 indicate a bug. */
const RANGE_BUG =
  /^(Maximum call stack size|Invalid (time value|(typed )?array length|string length|count value)|Division by zero$|to\w+\(\) \w+ (argument )?must be)|cannot be converted to a BigInt/;

/** Whether a call's error is flotilla's refusal of the code or the data, or that of a bug. */
function isFault({ name, code, message }: ErrorDescription): boolean {
  if (name === "RaftError") return REFUSALS.includes(code);
  return name === "RangeError" ? code === "ERR_OUT_OF_RANGE" || RANGE_BUG.test(message) : BUGS.includes(name);
}

/** The source of a method's errors and outages. @param name as in "Invoice.collect". */
export function callSource(name: string): string {
  return `call ${name}`;
}

/** Classifies the error of a call, and logs it if it is a fault. */
export function reportCallError(name: string, thrown: unknown, warn: FeatureHost["warn"] | undefined): Failure {
  const described = describeThrown(thrown);
  const [source, error] = [callSource(name), withDetails(`${described.name}: ${described.message}`, described)];
  if (!isFault(described)) return { refusal: { source, error } };
  const message = `a call of ${name}() has failed: ${error}`;
  warn?.(new RaftError("ERR_MACHINE_THREW", message, { cause: thrown }), { source, text: error, isAwaited: true });
  return { fault: { source, item: undefined, error } };
}
