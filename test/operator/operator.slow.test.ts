import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { inject, test } from "vitest";
import { published } from "../built/compiled.ts";
import { isSoak, seeds } from "../built/seed.ts";
import { Disks } from "./fixtures/disks.ts";
import { Log } from "./fixtures/log.ts";
import { drawPlan } from "./fixtures/plan.ts";

// Random operators call all public operations of a supervisor at once, beside writers, faults and kills of the process.
//
// 1. Every call settles (calls.ts), and every error has a code that is documented for it (error-codes.ts).
// 2. A call that succeeds has its effect (operations.ts), and no sound store is called damaged (app.ts).
// 3. No acknowledged write is lost or applied twice, on any peer or in a later backup, and no read is stale (writes.ts).
// 4. Once the faults end, the cluster becomes healthy by itself (at-rest.ts), with a number of voters that the outcomes
//    of the calls allow (voter-count.ts).
// 5. No replay of a user's state machine is said to differ.
//
// A seed determines the draws but not the timing, so a failed seed keeps its log and its directories.

const PROCESS_TIMEOUT_MS = 400_000;
const QUOTED_RECORDS = 150;

test.for(seeds(isSoak() ? 2 : 1, inject("seed")))(
  "a cluster withstands its operators (seed %i)",
  { timeout: 900_000 },
  async (seed) => {
    const root = mkdtempSync(join(tmpdir(), `flotilla-operator-${seed}-`));
    const plan = drawPlan(seed);
    const disks = new Disks(root, plan.disks);
    disks.create();
    for (const [index, { ending }] of plan.runs.entries()) {
      const { exit, stderr } = await runProcess(root, seed, index);
      if (exit !== (ending === "kill" ? "SIGKILL" : 0) || stderr.includes("the replay of entries")) {
        const log = new Log(root);
        throw new Error(
          `run ${index} has ended with ${exit}: ${stderr}\n${log.path} ends:\n${log.tail(QUOTED_RECORDS)}`,
        );
      }
      disks.mountAll();
    }
    rmSync(root, { recursive: true, maxRetries: 5 });
  },
);

async function runProcess(root: string, seed: number, index: number) {
  const args = [published("test/operator/fixtures/main.ts"), root, `${seed}`, `${index}`];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "ignore", "pipe"], timeout: PROCESS_TIMEOUT_MS });
  const [[code, signal], stderr] = await Promise.all([once(child, "exit"), text(child.stderr)]);
  return { exit: signal ?? code, stderr };
}
