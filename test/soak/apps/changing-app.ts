import { writeSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { loadFlotilla } from "../script.ts";
import { CHANGES, type Change, type ChangeName, optionsFor } from "./changes.ts";
import { type Layout, PATIENT } from "./lagging-cluster.ts";

// Carries out one of the changes, and then kills itself. It prints an empty line when the change begins. Under each
// configuration it writes a key, which it prints once that is acknowledged.

/** The first argument, as JSON. */
export interface ChangingOptions {
  readonly name: ChangeName;
  readonly layout: Layout;
  readonly root: string;
  readonly dist: boolean;
}

const { name, layout, root, dist } = JSON.parse(process.argv[2] ?? "") as ChangingOptions;
const change: Change = CHANGES[name];
const { Supervisor } = await loadFlotilla(dist);
const supervisor = await Supervisor.start(optionsFor(change, layout, root));
if (change.damage === undefined) {
  for (const peer of supervisor.peers) await peer.start();
  await supervisor.transferLeadership("p1", PATIENT);
}
writeSync(1, "\n");
void change.run(supervisor).then(() => process.kill(process.pid, "SIGKILL"));
for (let written = ""; ; await delay(2)) {
  const key = JSON.stringify(supervisor.configuration);
  if (key === written) continue;
  await supervisor.session().propose({ op: "put", key, value: key }, PATIENT);
  writeSync(1, `${key}\n`);
  written = key;
}
