import { expect, test } from "vitest";
import { LineRecords } from "../../../../src/services/object/data/line-records.ts";
import type { HeaderLine, Line } from "../../../../src/services/object/data/lines.ts";
import { TIMERS } from "../../../../src/services/object/store/keys.ts";
import { openInMemory } from "../../../../src/tools/testing/index.ts";
import { QUIET } from "./common.ts";

// Receipts hold both the progress of bulk actions and the results of methods.

class Echo {
  calls = 0;
  echo(value: unknown): unknown {
    this.calls++;
    return value;
  }
}

test.each([
  [[256, false, 300, 900], 900],
  [[0, false, -1, 900], 900],
  [[256, true, 300, 900], undefined],
  [[0, false, -1, Number.MAX_SAFE_INTEGER], undefined],
  [["ann", false, null, 900], undefined],
])("after importing the result %j, the latest number of work is %s", (result, latest) => {
  const records = new LineRecords({ lastEvent: 0 } as HeaderLine);
  records.add({ type: "receipt", key: "k", expires: 1, fingerprint: "f", result });
  expect(new Map(records.add({ type: "end" } as Line)).get(TIMERS)).toBe(latest);
});

test.each([[[4711, true, 1234]], [[4711, false, 1, 2, 3]]])(
  "purgeScope tells the result %j from progress",
  async (result) => {
    await using app = await openInMemory({ Echo }, QUIET);
    await app.enqueue("fax", null);
    await app.cancelTasks({ queue: "fax" }, { idempotencyKey: "k" });
    expect((await app.purgeScope()).resultsUntil).toBeUndefined();
    await app.Echo.get("1", { idempotencyKey: "k" }).echo(result);
    expect((await app.purgeScope()).resultsUntil).toBeInstanceOf(Date);
  },
);
