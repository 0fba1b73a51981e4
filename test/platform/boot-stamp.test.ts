import { expect, test } from "vitest";
import type { Boot } from "../../src/base/system/platform.ts";
import { isSameBoot, stampOf } from "../../src/cluster/directory/boot-stamp.ts";

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const BOOTED = Date.UTC(2026, 0, 1);

/** A system without boot ids, whose clock says that it booted `movedMs` after `BOOTED`. */
function boot(uptimeMs: number, movedMs = 0): Boot {
  return { id: undefined, uptimeMs, wallMs: BOOTED + movedMs + uptimeMs };
}

test.each([
  ["at once", boot(HOUR), boot(HOUR), true],
  ["with an uptime in whole seconds", boot(HOUR), boot(HOUR - SECOND, SECOND), true],
  ["after days of sleep, or a fast startup", boot(HOUR), boot(9 * DAY), true],
  ["after the clock was corrected forward", boot(HOUR), boot(DAY, MINUTE), true],
  ["after the clock was corrected backward", boot(HOUR), boot(DAY, -MINUTE), true],
  ["after the clock was set forward by an hour", boot(DAY), boot(2 * DAY, HOUR), false],
  ["after the clock was set back by an hour", boot(DAY), boot(2 * DAY, -HOUR), false],
  ["just after a reboot", boot(HOUR), boot(MINUTE, 2 * HOUR), false],
  ["long after a reboot", boot(HOUR), boot(DAY, HOUR), false],
  ["after a reboot that followed the last one by seconds", boot(10 * SECOND), boot(HOUR, 11 * SECOND), false],
  ["after a reboot that has reset the clock", boot(HOUR), boot(MINUTE), false],
])("without boot ids: %s", (_, then, now, isSame) => {
  expect(isSameBoot(stampOf(then), now)).toBe(isSame);
});

test("a boot id is stored as it is, and decides whatever the clock says", () => {
  expect(stampOf({ ...boot(HOUR), id: "one" })).toBe("one");
  expect(isSameBoot("one", { ...boot(0, DAY), id: "one" })).toBe(true);
  expect(isSameBoot("one", { ...boot(HOUR), id: "two" })).toBe(false);
  expect(isSameBoot("one", boot(HOUR))).toBe(false);
});

test("no truncated stamp is taken for this boot", () => {
  const stamp = stampOf(boot(HOUR));
  for (let end = 0; end < stamp.length; end++) expect(isSameBoot(stamp.slice(0, end), boot(HOUR))).toBe(false);
});
