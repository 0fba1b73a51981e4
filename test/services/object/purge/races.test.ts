import { expect, test, vi } from "vitest";
import { machineThrew } from "../../../../src/cluster/client/machine-threw.ts";
import type { Thrown } from "../../../../src/machine/apply.ts";
import { packOpenSession, packSessionCommand, Sessions } from "../../../../src/machine/sessions.ts";
import { wholeOf } from "../../../../src/raft/entry.ts";
import { StoreClient } from "../../../../src/services/object/executor/store-client.ts";
import { ABSENT, COMMIT } from "../../../../src/services/object/store/protocol.ts";
import { redactTask } from "../../../../src/services/object/store/work/redaction.ts";
import { IndexStore } from "../store/index-store.ts";

test("a command that is resent after its result was dropped is not applied again, and a commit's outcome is unknown", async () => {
  const sessions = new Sessions();
  const results = [false, "an address", [true], "a later one"];
  const execute = vi.fn(() => ({ result: results.shift(), threw: undefined }));
  const apply = (data: Uint8Array) => sessions.apply(wholeOf(data), { index: 1, time: 0 }, execute);
  const send = (sequence: number) =>
    apply(packSessionCommand({ session: 1, sequence, acknowledged: 1, owner: 7 }, Uint8Array.of(0)));
  apply(packOpenSession(7, 1_000));
  for (const sequence of [1, 2, 3]) send(sequence);
  const headers = sessions.acknowledgements();
  send(4);
  for (const header of headers) apply(packSessionCommand(header, new Uint8Array()));
  expect([2, 3, 4].map((sequence) => send(sequence).result)).toEqual([undefined, [true], "a later one"]);
  expect(execute).toHaveBeenCalledTimes(4);

  const resend = () => Promise.reject(machineThrew("propose", send(1).threw as Thrown));
  const client = new StoreClient({ propose: resend, read: resend }, "executor", 1_024);
  const commit = client.commit({ effects: [], layouts: [] }, 0, 0, { timeoutMs: () => 1, progress() {} });
  await expect(commit).rejects.toMatchObject({ code: "ERR_UNKNOWN_OUTCOME", outcome: "unknown" });
});

test("redacting a task that its worker has just removed does not bring it back", () => {
  const store = new IndexStore();
  expect(store.apply([COMMIT, "executor", "next", 0, ABSENT, 0, redactTask("#mail/", "key", {})])).toBe(true);
  expect(JSON.stringify(store.ask({ ask: "records", prefix: "", from: "" }))).not.toContain("mail");
});
