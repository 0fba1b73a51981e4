import assert from "node:assert/strict";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import { startSpan } from "../../src/tools/bench/harness/meter.ts";
import { type Burst, runBurst } from "../helpers/burst.ts";
import { diskMb } from "../helpers/disk.ts";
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
    async deposits(burst: Burst) {
      const endSpan = startSpan();
      const { calls, rate } = await runBurst(() => deposit(`item ${Math.floor(Math.random() * objects)}`), burst);
      await accounts.upToDate();
      return { "calls/s": rate, "CPU µs a call": (endSpan().cpuSeconds * 1e6) / calls };
    },
    async reads({ seconds }: Pick<Burst, "seconds">) {
      const read = async () => assert.equal((await accounts.history(WATCHED)).length, ENTRIES);
      return { "ms a read": 1_000 / (await runBurst(read, { outstanding: 1, seconds })).rate };
    },
    size: async () => ({ changes, mb: diskMb(setup.directory) }),
    stop: accounts.stop,
  };
}

await serveSubject(openSubject);
