import { join } from "node:path";
import { restore } from "../../../actors/app/backups.ts";
import { performance } from "../../../timers.ts";
import type { BenchContext } from "../harness/bench.ts";
import { snapshotAll } from "../harness/cluster.ts";
import { percentilesOf } from "../harness/figures.ts";
import { subfolder } from "../harness/folder.ts";
import { fill, KEYS, keysIn, puts } from "../harness/key-value.ts";
import { closedLoop } from "../harness/loops.ts";
import { timed } from "../harness/meter.ts";
import { measure } from "../harness/rounds.ts";
import { FULL_LOAD, type Setting, startRecoverable } from "./setting.ts";

const NOTE =
  "1,000 clients have one command outstanding each, first without and then during a backup. " +
  "The backup is larger than the state, since it also holds their commands since the last snapshot. " +
  "It is restored beside the cluster, which is idle by then.";

/** Measures how long a backup and a restore take, and how much the backup slows down clients. */
export function measureBackup(context: BenchContext, setting: Setting): Promise<void> {
  const { machine, durability, bytes, stateMb, seconds, warmUp, runs } = setting;
  const { signal } = context;
  const parameters = { part: "backup", "state MB": stateMb, machine, durability, bytes };
  return measure(context, { parameters, notes: [NOTE], runs }, async () => {
    await using folder = await subfolder(context);
    await using cluster = await startRecoverable(context, setting);
    const { supervisor } = cluster;
    await fill(context, supervisor, { keys: Math.max(KEYS, keysIn(stateMb, bytes)), bytes });
    await snapshotAll(supervisor.peers);
    const loop = { outstanding: FULL_LOAD, seconds, warmUp, signal };
    const put = puts(supervisor, bytes);
    const alone = await closedLoop(supervisor, put, loop);
    const file = join(folder.path, "backup");
    let [mb, backupMs] = [0, 0];
    const during = async () => {
      const from = performance.now();
      mb = (await supervisor.backup(file, { signal })).bytes / 1e6;
      backupMs = performance.now() - from;
    };
    const meanwhile = await closedLoop(supervisor, put, { ...loop, during });
    const tails = percentilesOf({ "p99 alone ms": alone.latencies, "p99 meanwhile ms": meanwhile.latencies });
    const figures = {
      "backup s": backupMs / 1_000,
      "backup MB": mb,
      "restore s": (await timed(() => restore(file, join(folder.path, "restored"), { signal }))) / 1_000,
      "commits/s alone": alone.done / alone.span.seconds,
      "commits/s meanwhile": meanwhile.done / meanwhile.span.seconds,
      ...tails.figures,
      failed: alone.failures + meanwhile.failures,
    };
    const incidents = cluster.incidents.take([...alone.incidents, ...meanwhile.incidents]);
    return { figures, counts: tails.counts, failure: alone.failure ?? meanwhile.failure, incidents };
  });
}
