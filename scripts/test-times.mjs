// Reads JSON reports of Vitest, writes the seconds of each file to .test-times.json, and prints the most expensive files.
import { readFileSync, writeFileSync } from "node:fs";
import { relative, sep } from "node:path";

const SHOWN = 20;

const testResults = process.argv.slice(2).flatMap((report) => JSON.parse(readFileSync(report, "utf8")).testResults);
const seconds = new Map();
for (const { name, startTime, endTime } of testResults) {
  const file = relative(".", name).replaceAll(sep, "/");
  // A file can run in several projects.
  seconds.set(file, (seconds.get(file) ?? 0) + (endTime - startTime) / 1000);
}
const times = [...seconds].map(([file, time]) => [file, Number(time.toFixed(1))]).sort(([, a], [, b]) => b - a);
writeFileSync(".test-times.json", `${JSON.stringify(Object.fromEntries(times), undefined, 2)}\n`);

const total = times.reduce((sum, [, time]) => sum + time, 0);
console.log(`The tests of ${times.length} files took ${total.toFixed(0)} s in sum. The most expensive:`);
for (const [file, time] of times.slice(0, SHOWN)) console.log(`${time.toFixed(1).padStart(8)} s  ${file}`);
