import { randomBytes } from "node:crypto";
import { cp } from "node:fs/promises";
import type { SupervisorOptions } from "../../src/index.ts";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import { drain, fill, PATIENT, rowOf, scattered } from "./data.ts";
import { clientOf } from "./map-cases.ts";
import type { Cases, Trial } from "./trial.ts";

const VALUE_BYTES = 4_000;

/** What an operator does with a state of 200 MB. */
async function largeState(trial: Trial, options: Pick<SupervisorOptions, "machine">): Promise<void> {
  const megabytes = trial.size(200);
  const count = (megabytes * 1e6) / VALUE_BYTES;
  const value = randomBytes(VALUE_BYTES / 2).toString("hex");
  const json = await trial.baseline("a JSON copy", () => {
    for (let at = 0; at < count; at++) JSON.parse(JSON.stringify({ key: scattered(at), value }));
  });
  const [directory, backup] = [trial.path("data"), trial.path("backup")];
  const start = () => trial.flotilla.Supervisor.start({ directory, ...options });
  {
    await using cluster = await start();
    const kv = await clientOf(trial, cluster);
    await trial.measure(`put ${megabytes} MB`, json, () => fill(kv, count, () => value));
    await trial.measure("snapshot", json, () => cluster.snapshot(PATIENT));
    await trial.measure("scan", json, () => drain(kv.scan({}, PATIENT)));
    await trial.measure("scrub", json, () => cluster.scrub());
    await trial.measure("replace a peer", json, () => cluster.replacePeer("p2"));
  }
  await trial.measure("start, get and stop", json, async () => {
    await using cluster = await start();
    await (await clientOf(trial, cluster)).get("key", PATIENT);
  });
  await trial.measure("backup", json, () => trial.command("backup", directory, backup));
  await trial.measure("restore", json, () => trial.command("restore", backup, trial.path("restored")));
  await trial.measure("inspect", json, () => trial.command("inspect", directory));
}

export const STATE_CASES: Cases = {
  "large-map": (trial) => largeState(trial, {}),
  "large-durable-map": (trial) => largeState(trial, { machine: trial.flotilla.durableKeyValueMap }),

  async archive(trial) {
    const { Supervisor, durableKeyValueMap: machine } = trial.flotilla;
    const count = trial.size(20_000);
    const [directory, url] = [trial.path("data"), trial.path("archive")];
    {
      await using cluster = await Supervisor.start({ directory, machine, archive: url });
      const kv = await clientOf(trial, cluster);
      await forEachIndex(count, 64, (at) => kv.put(scattered(at), rowOf(at), PATIENT));
      await cluster.archived(PATIENT);
    }
    const read = async (options: Pick<SupervisorOptions, "directory" | "archive">) => {
      await using cluster = await Supervisor.start({ machine, ...options });
      await (await clientOf(trial, cluster)).get("key", PATIENT);
    };
    const copy = await trial.baseline("a start from a copy", async () => {
      await cp(directory, trial.path("copy"), { recursive: true });
      await read({ directory: trial.path("copy") });
    });
    const recover = () => read({ directory: trial.path("recovered"), archive: { url, restore: true } });
    await trial.measure(`recover ${count} puts`, copy, recover);
  },
};
