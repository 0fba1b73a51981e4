import { CronExpressionParser } from "cron-parser";
import { Cron } from "croner";
import * as fc from "fast-check";
import { IANAZone } from "luxon";
import { expect, test } from "vitest";
import { nextOccurrence } from "../../../../src/services/object/schedules/cron.ts";

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const iso = (time: number | undefined) => time && new Date(time).toISOString().slice(0, 16);

function occurrences(cron: string, timeZone: string, after: number, until: number): number[] {
  const times: number[] = [];
  for (let time = nextOccurrence({ cron, timeZone }, after); time !== undefined && time <= until;) {
    times.push(time);
    time = nextOccurrence({ cron, timeZone }, time);
  }
  return times;
}

/** Zones, and the moments at which their clocks change. */
const CHANGES = {
  spring: ["Europe/Paris", "2031-03-30T01:00Z"],
  autumn: ["Europe/Paris", "2031-10-26T01:00Z"],
  "western spring": ["America/St_Johns", "2024-03-10T05:30Z"],
  "back across midnight": ["America/St_Johns", "2010-11-07T02:31Z"],
  "half an hour ahead": ["Australia/Lord_Howe", "2024-10-05T15:30Z"],
  "half an hour back": ["Australia/Lord_Howe", "2024-04-06T15:00Z"],
  "ahead from midnight": ["America/Havana", "2024-03-10T05:00Z"],
  "back to midnight": ["America/Havana", "2024-11-03T05:00Z"],
  "back from midnight": ["America/Santiago", "2024-04-07T03:00Z"],
  "ahead to midnight": ["America/Nuuk", "2024-03-31T01:00Z"],
  "two hours ahead": ["Antarctica/Troll", "2024-03-31T01:00Z"],
  "two hours back": ["Antarctica/Troll", "2024-10-27T01:00Z"],
  "three hours back": ["Antarctica/Casey", "2018-03-10T17:00Z"],
  "at a quarter to": ["Pacific/Chatham", "2024-09-28T14:00Z"],
  "a skipped day": ["Pacific/Apia", "2011-12-30T10:00Z"],
} as const;

test.each([
  ["spring", "30 2,14 * * *", "01:00 12:30"],
  ["autumn", "30 2,14 * * *", "00:30 13:30"],
  ["spring", "*/20 2-3 * * *", "01:00 01:20 01:40"],
  ["autumn", "*/30 2 * * *", "00:00 00:30"],
  ["spring", "* * 2 * 3 0L", "01:00"],
  ["half an hour ahead", "15,45 2 * * *", "15:30 15:45"],
  ["half an hour back", "15,45 1 * * *", "14:15 14:45"],
  ["ahead to midnight", "30 23 * * SAT", "01:00"],
  ["two hours back", "30 1-3 * * *", "23:30 00:30 03:30"],
  ["a skipped day", "0 9 30 12 *", "10:00"],
] as const)("%s: %s occurs at %s UTC", (name, cron, expected) => {
  const [zone, at] = [CHANGES[name][0], Date.parse(CHANGES[name][1])];
  const times = occurrences(cron, zone, at - 3 * HOUR, at + 15 * HOUR);
  expect(times.map((time) => new Date(time).toISOString().slice(11, 16)).join(" ")).toBe(expected);
});

/** A field of an expression: a list of values, ranges and steps, or a star. */
function field(value: fc.Arbitrary<number>, stars: readonly string[]) {
  const range = fc.tuple(value, value).map((ends) => ends.sort((one, other) => one - other).join("-"));
  const stepped = fc.tuple(range, fc.integer({ min: 2, max: 7 })).map((parts) => parts.join("/"));
  const list = fc.uniqueArray(value, { minLength: 1, maxLength: 4 }).map(String);
  return fc.oneof(list, range, stepped, fc.constantFrom(...stars));
}

// cron-parser has other rules for daylight saving. So it only says which wall-clock times match, luxon says what the
// clock shows in each minute, and the manual's rules are applied to one minute after another.
test.each(Object.entries(CHANGES))(
  "random expressions agree with cron-parser and luxon: %s",
  async (_, [zone, moment]) => {
    const [start, end] = [Date.parse(moment) - 26 * HOUR, Date.parse(moment) + 26 * HOUR];
    const offsetAt = (time: number) => IANAZone.create(zone).offset(time) * MINUTE;
    const [before, after] = [offsetAt(Date.parse(moment) - 1_000), offsetAt(Date.parse(moment))];
    expect([offsetAt(start), offsetAt(end), before === after]).toEqual([before, after, false]);
    const clockAt = (time: number) => time + (time < Date.parse(moment) ? before : after);
    const hour = fc.oneof(fc.constantFrom(0, 1, 2, 3, 23), fc.nat(23));
    const fields = fc.tuple(
      field(fc.nat(59), ["*/15", "*/20"]),
      field(hour, ["*", "0-23", "*/2", "*/3"]),
      fc.constantFrom("* * *", "* * *", "* * 0", "* * 6", "L * *", "*/2 * *", "10,30 * 0"),
    );
    await fc.assert(
      fc.property(fields, fc.integer({ min: start, max: end }), (parts, probe) => {
        const cron = parts.join(" ");
        const parsed = CronExpressionParser.parse(cron, { tz: "UTC", currentDate: new Date(clockAt(start) - 1) });
        const matches = new Set<number>();
        for (let wall = 0; wall <= clockAt(end); matches.add(wall)) wall = parsed.next().getTime();
        const isEveryHour = new Set(parsed.fields.hour.values).size === 24;
        const expected: number[] = [];
        for (let time = start + MINUTE, reached = clockAt(start); time <= end; time += MINUTE) {
          let isReached = false;
          for (; reached < clockAt(time); reached += MINUTE) isReached ||= matches.has(reached + MINUTE);
          if (isEveryHour ? matches.has(clockAt(time)) : isReached) expected.push(time);
        }
        const rule = { cron, timeZone: zone };
        const near = (time: number) => Math.abs(time - Date.parse(moment)) <= 4 * HOUR;
        expect(occurrences(cron, zone, start + 22 * HOUR - 1, end - 22 * HOUR).map(iso)).toEqual(
          expected.filter(near).map(iso),
        );
        for (const from of [start, probe, end - 22 * HOUR]) {
          const next = expected.find((time) => time > from);
          if (next === undefined) expect(nextOccurrence(rule, from)).toBeGreaterThan(end);
          else expect(iso(nextOccurrence(rule, from))).toBe(iso(next));
        }
      }),
      { numRuns: 12 },
    );
  },
);

test("a change of the clock months ahead counts", () => {
  const first = (cron: string) => iso(nextOccurrence({ cron, timeZone: "Europe/Paris" }, Date.UTC(2031, 0)));
  expect(["30 2 30 3 *", "30 2 26 10 *", "0 3 26 10 *", "0 * 1 7 *"].map(first)).toEqual([
    "2031-03-30T01:00",
    "2031-10-26T00:30",
    "2031-10-26T02:00",
    "2031-06-30T22:00",
  ]);
});

// Stored expressions were accepted by croner's own search, so they must keep their validity and their dates.
test("in UTC, all of croner's syntax has croner's meaning", async () => {
  const list = (...items: string[]) => fc.array(fc.constantFrom(...items), { minLength: 1, maxLength: 2 }).map(String);
  const fields = fc.tuple(
    fc.constantFrom("0 0 0", "*/7 5-9 23", "59 59 ?", "1,2 * 3"),
    list("*", "?", "1", "13", "29", "31", "*/9", "25-31", "L", "lw", "1W", "2W", "15W", "30W", "31W"),
    list("*", "2", "FEB", "4-6", "*/5", "dec"),
    list("*", "?", "0", "7", "MON", "FRI-SUN", "5L", "1#1", "3#5", "1-5#2", "*/3", "+FRI", "+0L", "+*"),
    fc.oneof(
      fc.constant(""),
      list("*", "?", "2031", "02040", "2020", "9999", "2030-2050", "2030-2090/7", "*/4", "?/100", "*/9999"),
      list("2033", "", "0", "10000", "0-9", "2040-2030", "*/0", "2030/2", "1-9/10000", "*-2040", "2030-", "L", "1e3"),
    ),
  );
  const outcome = (find: () => number | undefined) => {
    try {
      return find();
    } catch {
      return "refused";
    }
  };
  await fc.assert(
    fc.property(fields, fc.integer({ min: Date.UTC(2024, 0), max: Date.UTC(2060, 0) }), (parts, after) => {
      const cron = parts.join(" ");
      expect(outcome(() => nextOccurrence({ cron, timeZone: "UTC" }, after))).toBe(
        outcome(() => new Cron(cron, { utcOffset: 0 }).nextRun(new Date(after))?.getTime()),
      );
    }),
    { numRuns: 400 },
  );
});

test.each([
  ["0 0 13 * FRI", "2031-01-03T00:00"],
  ["0 0 13 * +FRI", "2031-06-13T00:00"],
  ["0 0 * * 0", "2031-01-05T00:00"],
  ["0 0 * * 7", "2031-01-05T00:00"],
  ["0 0 29 2 +MON", "2044-02-29T00:00"],
  ["59 59 23 31 12 * 9999", "9999-12-31T23:59"],
  ["* * * 31 2 *", undefined],
  ["0 0 0 31W 2,4,6 * 1-9999", undefined],
  ["0 0 0 1-7 * +MON#2 */2", undefined],
  ["0 0 0 29 2 * 2001-9999/4", undefined],
])("after New Year 2031, %s first occurs at %s", (cron, expected) => {
  expect(iso(nextOccurrence({ cron, timeZone: "UTC" }, Date.UTC(2031, 0)))).toBe(expected);
});

test("nothing follows the last time that a date can hold", () => {
  expect(nextOccurrence({ cron: "* * * * *", timeZone: "Europe/Paris" }, 8.64e15)).toBeUndefined();
  expect(nextOccurrence({ cron: "0 0 1 1 *", timeZone: "Europe/Paris" }, Date.UTC(9999, 0) + DAY)).toBeUndefined();
});

test("a very long expression or zone is refused with a short message", () => {
  const long = "1,".repeat(1 << 20);
  expect(() => nextOccurrence({ cron: long, timeZone: "UTC" }, 0)).toThrow(/^cron.{1,200}more than 256 characters$/);
  expect(() => nextOccurrence({ cron: "@daily", timeZone: long }, 0)).toThrow(/^timeZone.{1,200}$/);
});
