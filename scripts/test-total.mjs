// Prints the most expensive files and the total of several runs of Vitest, and exits with 1 if any of them has failed.
// Writes the seconds of each file to .test-times.json.
//
//     node scripts/test-total.mjs <JSON report> <exit status> [<JSON report> <exit status> ...]
import { readFileSync, writeFileSync } from "node:fs";
import { relative } from "node:path";
import { unlessThrown } from "../src/base/errors/thrown.ts";

const SHOWN = 20;

const args = process.argv.slice(2);
const seconds = new Map();
let [passed, failed] = [0, 0];
for (let at = 0; at < args.length; at += 2) {
  const report = unlessThrown(() => JSON.parse(readFileSync(args[at], "utf8")));
  passed += report?.numPassedTests ?? 0;
  // A run that exits with an error or leaves no report counts as a failure, even if no test failed or none ran.
  failed += Math.max(report?.numFailedTests ?? 1, args[at + 1] === "0" ? 0 : 1);
  for (const { name, startTime, endTime } of report?.testResults ?? []) {
    // A file can run in several projects.
    const file = relative(".", name);
    seconds.set(file, (seconds.get(file) ?? 0) + (endTime - startTime) / 1000);
  }
}
const times = [...seconds].map(([file, time]) => [file, Number(time.toFixed(1))]).sort(([, a], [, b]) => b - a);
writeFileSync(".test-times.json", `${JSON.stringify(Object.fromEntries(times), undefined, 2)}\n`);

const total = times.reduce((sum, [, time]) => sum + time, 0);
console.log(`The tests of ${times.length} files took ${total.toFixed(0)} s in sum. The most expensive:`);
for (const [file, time] of times.slice(0, SHOWN)) console.log(`${time.toFixed(1).padStart(8)} s  ${file}`);
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
