import { expect, test } from "vitest";
import { EntryClock } from "../../../src/actors/peer/entry-clock.ts";
import type { ApplyContext } from "../../../src/machine/state-machine.ts";
import { CLIENT, onePeer, propose } from "../fixtures/one-peer.ts";

const HOUR = 3_600_000;

function setUp(lastTime = 0) {
  const time = { now: 0, offset: HOUR };
  const clock = new EntryClock({ now: () => time.now, wall: () => Math.floor(time.now + time.offset) });
  const log = { lastTime };
  const stampAfter = (ms: number) => {
    time.now += ms;
    log.lastTime = clock.stamp(log.lastTime);
    return log.lastTime;
  };
  return { time, log, stampAfter };
}

test("stamps follow the wall clock, also when it jumps ahead", () => {
  const { time, stampAfter } = setUp();
  expect([stampAfter(0), stampAfter(500)]).toEqual([HOUR, HOUR + 500]);
  time.offset += HOUR;
  expect(stampAfter(0)).toBe(2 * HOUR + 500);
});

test.each([2 * HOUR, 2 * HOUR - 0.5])(
  "a log that is ahead, at %d, runs slowly until the clock has caught up",
  (last) => {
    const { time, stampAfter } = setUp(last);
    expect([stampAfter(0), stampAfter(1_000)]).toEqual([2 * HOUR, 2 * HOUR + 900]);
    expect(stampAfter(10 * HOUR)).toBe(time.now + HOUR);
  },
);

test("many stamps in a millisecond lose no time", () => {
  const { stampAfter } = setUp(2 * HOUR);
  stampAfter(0);
  const stamps = Array.from({ length: 4_000 }, () => stampAfter(0.25));
  expect(stamps.at(-1)).toBeCloseTo(2 * HOUR + 900, -1);
});

test("a stamp that never reached the log is forgotten", () => {
  const { time, log, stampAfter } = setUp();
  time.offset = 2 * HOUR;
  stampAfter(0);
  [time.offset, log.lastTime] = [HOUR, HOUR];
  expect(stampAfter(10)).toBe(HOUR + 10);
});

test("commands see time pass after the leader's clock was set back", () => {
  const times: number[] = [];
  const apply = (_: string, { time }: ApplyContext) => times.push(time);
  const peer = onePeer({ apply, query() {}, snapshot: () => new Uint8Array(), restore() {} }, ["a", "b", "c"]);
  peer.elect();
  for (const [id, wallOffset] of [HOUR, 0, 0].entries()) {
    Object.assign(peer.time, { now: peer.time.now + 10, wallOffset });
    peer.driver.request(CLIENT, propose(id + 1, "tick"));
    peer.driver.iterate();
    peer.acknowledge("b");
    peer.driver.iterate();
  }
  expect(times.map((time) => time - (times[0] as number))).toEqual([0, 9, 18]);
});
