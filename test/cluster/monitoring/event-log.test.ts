import { expect, test } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { EventLog } from "../../../src/cluster/monitoring/event-log.ts";

const REFUSAL = new RaftError("ERR_MACHINE_MODULE", "edited");
const DAMAGE = new RaftError("ERR_STORAGE_CORRUPT", "damaged");

test.each([
  ["succeeds", undefined, ["p2", "p1"]],
  ["fails for another reason", DAMAGE, ["p2", "p1"]],
  ["is refused", REFUSAL, ["p2"]],
])("a start that %s logs the failures that its error does not give", async (_, error, peers) => {
  const logged: unknown[] = [];
  const note = (_line: string, fields?: object) => void logged.push(fields);
  const log = new EventLog({ debug: note, info: note, warn: note, error: note });
  const started = log.duringStart(async () => {
    log.take({ type: "given-up", peer: "p1", error: REFUSAL });
    log.take({ type: "given-up", peer: "p2", error: DAMAGE });
    if (error) throw error;
  });
  expect(await started.catch((thrown: unknown) => thrown)).toBe(error);
  log.take({ type: "given-up", peer: "p3", error: REFUSAL });
  expect(logged).toMatchObject([...peers, "p3"].map((peer) => ({ peer })));
});
