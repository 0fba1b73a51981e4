import { expect, test } from "vitest";
import type { Action, Call, History, Side, Step } from "./history.ts";
import { play } from "./play.ts";

// Short histories of faults that the random ones have found.

const run = (...steps: Step[]): Call => ({ do: "run", id: "c", label: "call", steps });
const calls = (on: Side, call: Call, ...rival: Call[]): Action => ({ do: "calls", on, calls: [call], rival });

const putThis: Step = { do: "put", at: "map", key: "this", value: { at: "favourite" } };

const HISTORIES: Record<string, History> = {
  "an entry with `this` as its key is stored after a conflict": [
    calls(0, run({ do: "grow" })),
    calls(0, run(putThis), run()),
  ],
  "an executor sees that another has removed an entry with `this` as its key": [
    calls(0, run(putThis)),
    calls(1, run({ do: "remove", at: "map", index: 0 })),
  ],
  "two fields that got one constant in different calls can be migrated": [
    calls(0, run({ do: "assign", field: "bulk", value: "constant" })),
    calls(0, run({ do: "assign", field: "legacy", value: "constant" })),
  ],
};

test.each(Object.entries(HISTORIES))("%s", async (_, history) => {
  expect(await play(history)).toBeUndefined();
});
