import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { markLocalFormats } from "../../../../src/tools/testing/simulator/local-time.ts";
import type { SimulateOptions } from "../../../../src/tools/testing/simulator/simulate.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { reportOf } from "../fixtures/report-of.ts";

const SHORT = { seeds: [1, 2], forMs: 300, threads: 0 } as const;

/** A machine whose `apply` returns `expression`. All its other code, and its workload, read the local zone. */
function machineWith(expression: string): string {
  const source = `import { inspect } from "node:util";
    const local = new Intl.DateTimeFormat("en");
    const tokyo = new Intl.DateTimeFormat("en", { timeZone: "Asia/Tokyo" });
    const read = () => void [new Date(0).getHours(), new Date(2026, 0), local.format(0)];
    export default class {
      version = 1; appliesSince = 1; made = read();
      apply(command, { time }) { const date = new Date(time); return ${expression}; }
      query() { return read(); }
      snapshot() { read(); return new Uint8Array(); }
      restore() { read(); }
    }
    export const simulation = {
      command: () => (read(), new Date(0)),
      query: () => (read(), 1),
      invariant: read,
      check: read,
      model: { name: "any", init: () => 0, step: () => (read(), 0) },
    };`;
  return `data:text/javascript,${encodeURIComponent(source)}`;
}

async function warningsOf(expression: string, options: SimulateOptions = {}): Promise<readonly string[]> {
  markLocalFormats();
  const { failures, warnings } = await reportOf({ ...SHORT, machine: machineWith(expression), ...options });
  expect(failures).toEqual([]);
  return warnings.filter((warning) => !warning.startsWith("simulation.check was never called"));
}

const naming = (called: string) => [
  expect.stringContaining(`apply called ${called} in a data: URL, so its result may depend on the local time zone`),
];

test.each([
  ["date.getHours()", "Date.prototype.getHours"],
  ["date.getDay()", "Date.prototype.getDay"],
  ["date.setDate(1)", "Date.prototype.setDate"],
  ["date.getTimezoneOffset()", "Date.prototype.getTimezoneOffset"],
  ["[date.toString() === 'Invalid Date', date.getHours()]", "Date.prototype.getHours"],
  ["date.toDateString()", "Date.prototype.toDateString"],
  ["date.toLocaleDateString('en', {})", "Date.prototype.toLocaleDateString without a timeZone"],
  ["local.format(date)", "format of an Intl.DateTimeFormat without a timeZone"],
  ["Intl.DateTimeFormat().formatToParts(date)", "formatToParts of an Intl.DateTimeFormat without a timeZone"],
  ["Date()", "Date()"],
  ["new Date(2026, 0)", "new Date(year, month, ...)"],
  ["new Date('2026-01-01T10:00')", "new Date() with a time that has no offset"],
  ["Date.parse('2026-01-01 10:00:00.5')", "Date.parse with a time that has no offset"],
  ["new Date('March 5, 2026 10:00')", "new Date() with a time that has no offset"],
  ["new Date('2026-3-5')", "new Date() with a time that has no offset"],
  ["Date.parse('2026/03/05')", "Date.parse with a time that has no offset"],
])("a solo run warns of %s", async (expression, called) => {
  expect(await warningsOf(expression, { solo: true })).toEqual(naming(called));
});

describe("Temporal.Now", () => {
  test.each(["zonedDateTimeISO", "plainDateTimeISO", "plainDateISO", "plainTimeISO"])(
    "%s gets a warning only without a zone",
    async (name) => {
      expect(await warningsOf(`String(Temporal.Now.${name}())`)).toEqual(naming(`Temporal.Now.${name} without a zone`));
      expect(await warningsOf(`String(Temporal.Now.${name}("UTC"))`)).toEqual([]);
    },
  );

  test("timeZoneId gets a warning, and instant none", async () => {
    expect(await warningsOf("Temporal.Now.timeZoneId()")).toEqual(naming("Temporal.Now.timeZoneId"));
    expect(await warningsOf("String(Temporal.Now.instant())")).toEqual([]);
  });
});

test("the warning names the file of a library that has made the call", async () => {
  const library = join(temporaryFolder(), "hours.cjs");
  writeFileSync(library, "module.exports = (date) => [date].map((one) => one.getHours());");
  const call = `process.getBuiltinModule("module").createRequire(${JSON.stringify(library)})("./hours.cjs")(date)`;
  expect(await warningsOf(call, { solo: true })).toEqual([expect.stringMatching(/getHours in .*hours\.cjs, so/)]);
});

test("a text that has a zone, is a date in ISO 8601, or is no time gets no warning", async () => {
  const texts = [
    ["2026", "2026-03", "2026-03-05", "+012026-03-05", "2026-03-05T10:00:00.5z", "2026-03-05 10:00-05:00", "soon", ""],
    ["Thu, 05 Mar 2026 10:00:00 GMT", "5 Mar 2026 10:00 +0100", "3/5/2026 10:00 PM -0500", "March 5, 2026 EST"],
    ["Thu Mar 5 10:00:00 2026 +0100", "10:00 PM March 5, 2026 -0500", "Thu Mar 5 10:00:00 2026\r\n +0100"],
  ].flat();
  expect(await warningsOf(`${JSON.stringify(texts)}.map(Date.parse)`, { solo: true })).toEqual([]);
});

test("a cluster warns too", async () => {
  expect(await warningsOf("date.getMonth()", { solo: false })).toEqual(naming("Date.prototype.getMonth"));
});

test("a report has one warning, though its runs meet different methods first", async () => {
  const varying = "[date.getHours, date.getDay, date.getMonth][Math.floor(Math.random() * 3)].call(date)";
  expect(await warningsOf(varying, { seeds: [1, 6] })).toEqual([expect.stringContaining("local time zone")]);
});

describe.each(["UTC", "Asia/Kolkata"])("in the zone %s", (zone) => {
  const INDEPENDENT = `[
    date, command, date.getUTCHours(), date.setUTCDate(1), date.getSeconds(), date.toISOString(), date.toUTCString(),
    JSON.stringify(date), inspect(date), String(date) === "Invalid Date", structuredClone(date), new Date(date), new Date(), Date.UTC(2026, 0),
    date.toLocaleString("en", { timeZone: "UTC" }), tokyo.format(date), tokyo.formatToParts(date), date < command,
    new Date("2026-01-01"), new Date("2026-01-01T10:00Z"), Date.parse("2026-01-01T10:00:00-05:00"),
  ]`;

  test("only what depends on the zone gets a warning", async ({ onTestFinished }) => {
    vi.stubEnv("TZ", zone);
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(await warningsOf(INDEPENDENT)).toEqual([]);
    expect(await warningsOf("local.format(date)")).toHaveLength(1);
  });
});

test("simulations that share a thread get only their own warnings, and leave Date as it was", async () => {
  const members = () => [Date.parse, Object.getOwnPropertyDescriptors(Date.prototype).getHours];
  const before = members();
  const both = await Promise.all([warningsOf("date.getHours()"), warningsOf("date.getUTCHours()")]);
  expect(both).toEqual([naming("Date.prototype.getHours"), []]);
  expect(members()).toEqual(before);
  expect(new Intl.DateTimeFormat().constructor).toBe(Intl.DateTimeFormat);
});

test("warns without the file if Error.prepareStackTrace is read-only", async () => {
  const value = Error.prepareStackTrace;
  Object.defineProperty(Error, "prepareStackTrace", { value, writable: false, configurable: true });
  try {
    expect(await warningsOf("date.getHours()")).toEqual([expect.stringContaining("getHours")]);
  } finally {
    Object.defineProperty(Error, "prepareStackTrace", { writable: true });
  }
});
