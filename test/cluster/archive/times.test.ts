import { expect, test } from "vitest";
import { parseTime } from "../../../src/base/time/parse-time.ts";
import { timeText } from "../../../src/cluster/archive/times.ts";

const TIME = Date.UTC(2026, 11, 24, 10, 15);

test.each([
  new Date(TIME),
  TIME,
  timeText(TIME),
  "2026-12-24T10:15:00Z",
  "2026-12-24T10:15Z",
  "2026-12-24t10:15:00z",
  " 2026-12-24 10:15:00 UTC\n",
  "2026-12-24 10:15 GMT",
  "2026-12-24T11:15:00+01:00",
  "2026-12-24 11:15:00 +0100",
  "2026-12-24 11:15:00+01",
  "2026-12-24 11:15:00 UTC+01:00",
  "2026-12-24 11:15:00 GMT+1",
  "2026-12-24 9:15 -01:00",
  "2026-12-24T15:45:00+05:30",
  "2026-12-23T23:15:00-11:00",
  "2026-12-24T10:15:00,000999999+00:00",
])("%j is understood", (input) => {
  expect(parseTime("at", input)).toBe(TIME);
});

test.each([
  "2026-12-24T10:15:00",
  "2026-12-24",
  "10:15Z",
  "2026-02-30T10:15:00Z",
  "2026-13-01T10:15:00Z",
  "2026-12-24T25:15:00Z",
  "2026-12-24T10:61:00Z",
  "2026-12-24T10:15:00+25:00",
  "2026-12-24 10:15 CST",
  "12/24/2026 10:15 UTC",
  "yesterday",
  "",
  new Date(Number.NaN),
  Number.NaN,
  Number.POSITIVE_INFINITY,
  null,
  true,
])("%j is refused, with an example", (input) => {
  const message = expect.stringMatching(/^at.*with a zone, such as 2026/);
  expect(() => parseTime("at", input)).toThrow(expect.objectContaining({ code: "ERR_INVALID_OPTION", message }));
});
