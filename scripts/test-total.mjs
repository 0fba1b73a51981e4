// Prints the total of several runs of Vitest, and exits with 1 if any of them has failed.
//
//     node scripts/test-total.mjs <JSON report> <exit status> [<JSON report> <exit status> ...]
import { readFileSync } from "node:fs";

/** A run that exits with an error or leaves no report counts as a failure, even if no test failed or none ran. */
function countsOf(report, status) {
  try {
    const { numPassedTests: passed, numFailedTests: failed } = JSON.parse(readFileSync(report, "utf8"));
    return { passed, failed: status === "0" ? failed : Math.max(failed, 1) };
  } catch {
    return { passed: 0, failed: 1 };
  }
}

const args = process.argv.slice(2);
const total = { passed: 0, failed: 0 };
for (let at = 0; at < args.length; at += 2) {
  const { passed, failed } = countsOf(args[at], args[at + 1]);
  total.passed += passed;
  total.failed += failed;
}
console.log(`${total.passed} passed, ${total.failed} failed`);
process.exitCode = total.failed === 0 ? 0 : 1;
