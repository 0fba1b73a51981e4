import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as flotilla from "../../src/index.ts";
import type * as testing from "../../src/tools/testing/index.ts";
import { importEntryPoint } from "./checkouts.ts";

// An app that makes a recording of a cluster and a history of its clients, for `make.ts`. Its arguments are a checkout
// in which flotilla is built, and the folder for the results.

const [checkout = "", folder = ""] = process.argv.slice(2);
const { Supervisor } = await importEntryPoint<typeof flotilla>(checkout, ".");
const { formatHistory, History } = await importEntryPoint<typeof testing>(checkout, "./testing");

const history = new History<testing.KeyValueInput, unknown>();
const supervisor = await Supervisor.start({ record: join(folder, "records"), snapshotEvery: 40 });
try {
  const clients = ["one", "two", "three"].map(work);
  const leader = await supervisor.leader();
  await leader.crash();
  await Promise.all(clients);
} finally {
  await supervisor.stop();
}
writeFileSync(join(folder, "history.jsonl"), formatHistory(history));

async function work(client: string): Promise<void> {
  const execute = (input: testing.KeyValueInput) =>
    history.record(client, input, async () => (await supervisor.propose(input)).result).catch(() => {});
  for (let turn = 0; turn < 20; turn++) {
    await execute({ op: "append", key: "text", value: `${client} ${turn}, ` });
    await execute({ op: "get", key: "text" });
    await execute({ op: "put", key: client, value: turn });
    await execute({ op: "cas", key: client, expected: turn, value: -turn });
    await execute({ op: "set", key: "version", value: client, version: turn });
    await execute({ op: "delete", key: client });
  }
}
