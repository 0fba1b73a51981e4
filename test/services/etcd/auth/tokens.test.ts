import { expect, onTestFinished, test, vi } from "vitest";
import { Tokens } from "../../../../src/services/etcd/auth/tokens.ts";
import { type LimitOptions, limitsOf } from "../../../../src/services/etcd/limits.ts";
import { performance } from "../../../../src/timers.ts";

test.each<[LimitOptions, number[], boolean[]]>([
  [{}, [300_000, 600_001], [true, false]],
  [{ tokenIdleMs: 1_000 }, [900, 1_800, 2_700, 3_701], [true, true, true, false]],
  [{ tokenLifetimeMs: 2_000 }, [900, 1_800, 2_000], [true, true, false]],
  [{ tokenLifetimeMs: 0 }, [0], [false]],
])("with the limits %j, a token that is used at %j ms is valid: %j", (limits, times, expected) => {
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const tokens = new Tokens();
  const token = tokens.add("ann", limitsOf(limits));
  const isValidAt = (time: number) => {
    now.mockReturnValue(time);
    return tokens.userOf({ token }) === "ann";
  };
  expect(times.map(isValidAt)).toEqual(expected);
});
