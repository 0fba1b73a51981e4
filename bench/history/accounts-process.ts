import assert from "node:assert/strict";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import type { ClosedLoop } from "../../src/tools/bench/harness/loops.ts";
import { startSpan } from "../../src/tools/bench/harness/meter.ts";
import { diskMb } from "../helpers/disk.ts";
import { rateOf, strictLoop } from "../helpers/strict-loop.ts";
import { serveSubject } from "../helpers/subject.ts";
import { FILL_OUTSTANDING } from "../objects/workloads.ts";
import { openFlotilla, openSqlite, type Setup } from "./accounts.ts";

export type AccountsSubject = Awaited<ReturnType<typeof openSubject>>;

/** The account whose history is read, and the number of its entries. */
const WATCHED = "item 0 watched";
const ENTRIES = 100;

async function openSubject(setup: Setup) {
  const { objects } = setup;
  const accounts = await (setup.engine === "sqlite" ? openSqlite : openFlotilla)(setup);
  let changes = 0;
  const deposit = (id: string) => accounts.deposit(id, `user ${changes++ % 100}`);
  // The entries of the watched account are spread evenly among the others.
  await forEachIndex(objects, FILL_OUTSTANDING, async (at) => {
    await deposit(`item ${at}`);
    if ((at * ENTRIES) % objects < ENTRIES) await deposit(WATCHED);
  });
  await accounts.upToDate();
  return {
    async deposits(load: Omit<ClosedLoop, "warmUp">) {
      // The CPU time includes the work that is left after the loop, so it is divided by all calls.
      const [before, endSpan] = [changes, startSpan()];
      const run = await strictLoop(() => deposit(`item ${Math.floor(Math.random() * objects)}`), {
        ...load,
        warmUp: 0,
      });
      await accounts.upToDate();
      return { "calls/s": rateOf(run), "CPU µs a call": (endSpan().cpuSeconds * 1e6) / (changes - before) };
    },
    async reads({ seconds }: Pick<ClosedLoop, "seconds">) {
      const read = async () => assert.equal((await accounts.history(WATCHED)).length, ENTRIES);
      return { "ms a read": 1_000 / rateOf(await strictLoop(read, { outstanding: 1, warmUp: 0, seconds })) };
    },
    size: async () => ({ changes, mb: diskMb(setup.directory) }),
    stop: accounts.stop,
  };
}

await serveSubject(openSubject);
