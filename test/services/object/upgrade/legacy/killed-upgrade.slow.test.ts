import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, inject, onTestFinished, test } from "vitest";
import { seededRandom } from "../../../../../src/base/random.ts";
import { replicate } from "../../../../../src/index.ts";
import { temporaryFolder } from "../../../../actors/fixtures/cluster.ts";
import { builtUrl } from "../../../../built/compiled.ts";
import { isSoak } from "../../../../built/seed.ts";
import { expectLedger, unpackAside } from "../../../../compatibility/open-states.ts";
import { ARGUMENT, LEDGER, type Ledger } from "../../../../compatibility/states.ts";
import { expectEqualPeers } from "./equal-peers.ts";

const KILLED = "ledger-killed.1e97b49.tar.br";

test("an upgrade that is interrupted by SIGKILL at any moment loses nothing", async () => {
  /** Upgrades in a process that is killed when it is done, or after this time. @returns the time that it had. */
  const run = async (directory: string, killMs?: number) => {
    const program = `
        const { replicate } = await import(${JSON.stringify(new URL("src/index.js", builtUrl()))});
        console.log("begun");
        await replicate(${JSON.stringify(LEDGER)}, ${JSON.stringify({ directory, argument: ARGUMENT })});
        process.kill(process.pid, "SIGKILL");`;
    const file = join(temporaryFolder(), "app.mjs");
    writeFileSync(file, program);
    const child = spawn(process.execPath, [file], { stdio: ["ignore", "pipe", "inherit"] });
    onTestFinished(() => void child.kill("SIGKILL"));
    const exited = once(child, "exit");
    await once(child.stdout, "data");
    const begun = performance.now();
    if (killMs !== undefined) void delay(killMs).then(() => child.kill("SIGKILL"));
    expect((await exited)[1]).toBe("SIGKILL");
    return performance.now() - begun;
  };
  const totalMs = await run(unpackAside(KILLED));
  const rounds = isSoak() ? 4 : 1;
  const random = seededRandom(inject("seed"));
  for (let round = 0; round < rounds; round++) {
    const directory = unpackAside(KILLED);
    await run(directory, ((round + random()) / rounds) * totalMs);
    await run(directory, (random() * totalMs) / 2);
    await using ledger = await replicate<typeof Ledger>(LEDGER, { directory, argument: ARGUMENT });
    await expectLedger(ledger, "killed");
    await expectEqualPeers(ledger.supervisor);
  }
}, 300_000);
