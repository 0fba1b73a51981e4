#!/usr/bin/env node
import { checkRuntime } from "../base/runtime.ts";
import { flotilla } from "./commands.ts";
import { checkOutput, stderr } from "./output.ts";
import { UsageError } from "./usage.ts";

try {
  checkRuntime();
  checkOutput();
  process.exitCode = await flotilla(process.argv.slice(2));
} catch (error) {
  const isUsage = error instanceof UsageError;
  stderr.write(`flotilla: ${error instanceof Error ? error.message : String(error)}\n`);
  if (isUsage) stderr.write("Try: flotilla --help\n");
  process.exitCode = isUsage ? 2 : 1;
}
