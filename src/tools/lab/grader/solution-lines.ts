import { fileURLToPath } from "node:url";
import { headlineOf, isError } from "../../../base/errors/thrown.ts";

/** Enough to reach the solution's line from within Node's module loader. */
export const STACK_FRAMES = 40;

/** An error with the solution's lines of its stack. */
export function withLines(thrown: unknown): string {
  const tester = new URL("../../..", import.meta.url);
  const foreign = [tester.href, fileURLToPath(tester), "node:", "node_modules"];
  const lines = (isError(thrown) ? String(thrown.stack) : "")
    .split("\n")
    .filter((line) => /^\s+at .*:\d+/.test(line) && !foreign.some((part) => line.includes(part)));
  return [headlineOf(thrown), ...lines.slice(0, 5)].join("\n").replace(/(\?|%3F)lab-run=\d+/g, "");
}

/** The solution's lines of the current stack. */
export function currentLines(): string[] {
  return withLines(traced()).split("\n").slice(1);
}

/** An error with a long stack. */
export function traced(): Error {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = STACK_FRAMES;
  const error = new Error("the current stack");
  Error.stackTraceLimit = stackTraceLimit;
  return error;
}
