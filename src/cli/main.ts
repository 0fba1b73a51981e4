#!/usr/bin/env node
import { checkRuntime } from "../base/system/runtime.ts";
import { UsageError } from "../tools/text/usage-error.ts";
import { flotilla } from "./commands.ts";
import { withFlags } from "./flag-advice.ts";
import { checkOutput, stderr } from "./output.ts";

try {
  checkRuntime();
  checkOutput();
  process.exitCode = await flotilla(process.argv.slice(2));
} catch (error) {
  const isUsage = error instanceof UsageError;
  const message = error instanceof Error ? error.message : String(error);
  stderr.write(`flotilla: ${isUsage ? message : withFlags(process.argv[2] ?? "", message)}\n`);
  if (isUsage) stderr.write("Try: flotilla --help\n");
  process.exitCode = isUsage ? 2 : 1;
}
