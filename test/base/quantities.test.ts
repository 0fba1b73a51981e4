import { expect, onTestFinished, test, vi } from "vitest";
import { counted, formatBytes, formatDuration, formatSeconds, plural } from "../../src/base/quantities.ts";

test("words agree with their count", () => {
  expect([0, 1, 2_000].map((count) => counted(count, "task"))).toEqual(["0 tasks", "1 task", "2000 tasks"]);
  expect([1, 2_000].map((count) => plural(count, "key is", "keys are"))).toEqual(["1 key is", "2,000 keys are"]);
});

test.each([
  [250, "250 milliseconds"],
  [1_000, "1 second"],
  [119_000, "119 seconds"],
  [5_400_000, "90 minutes"],
  [3 * 86_400_000 - 1, "3 days"],
])("%i ms are %s", (ms, text) => {
  expect(formatDuration(ms)).toBe(text);
});

test.each([
  [0, "0 B"],
  [1_023, "1023 B"],
  [1_536, "1.5 KiB"],
  [300.4 * 2 ** 20, "300 MiB"],
  [2 ** 31, "2 GiB"],
])("%i bytes are %s", (bytes, text) => {
  expect(formatBytes(bytes)).toBe(text);
});

test("neither the import nor the text of a message uses Intl", async () => {
  const spies = [vi.spyOn(Intl, "NumberFormat"), vi.spyOn(Number.prototype, "toLocaleString")];
  onTestFinished(() => void vi.restoreAllMocks());
  vi.resetModules();
  await import("../../src/base/quantities.ts");
  const texts = [counted(2, "task"), formatDuration(2_000), formatSeconds(1_500), formatBytes(2_048)];
  expect(texts).toEqual(["2 tasks", "2 seconds", "1.5 s", "2 KiB"]);
  for (const spy of spies) expect(spy).not.toHaveBeenCalled();
});
