import { expect, test } from "vitest";
import { removeChunks } from "../../../src/tools/testing/remove-chunks.ts";

test.each([[[]], [[0]], [[36]], [[3, 4, 20]]])("only the items %j that a failure needs remain", async (needed) => {
  let best: readonly number[] = Array.from({ length: 37 }, (_, at) => at);
  await removeChunks(best, async (fewer) => {
    if (!needed.every((item) => fewer.includes(item))) return undefined;
    best = fewer;
    return fewer;
  });
  expect(best).toEqual(needed);
});
