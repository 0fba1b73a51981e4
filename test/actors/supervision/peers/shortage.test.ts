import { constants } from "node:os";
import { expect, it, onTestFinished } from "vitest";
import { HiddenShortage } from "../../../../src/actors/supervision/peers/hidden-shortage.ts";
import { isFatal } from "../../../../src/actors/supervision/peers/lifecycle-state.ts";
import { RaftError, type RaftErrorCode } from "../../../../src/base/errors/errors.ts";
import type { EventData } from "../../../../src/cluster/monitoring/cluster-event.ts";
import { Restarter } from "../../../../src/cluster/threads/restarter.ts";

function causedBy(code: RaftErrorCode, cause: string | number): RaftError {
  return new RaftError(code, "failed", { cause: Object.assign(new Error("no"), { code: cause }) });
}

/** The types of the events after five exits and five failed starts, where one crash is allowed. */
function eventsAfter(error: RaftError): Set<string> {
  const types = new Set<EventData["type"]>();
  const restarter = new Restarter({
    id: "p1",
    restart: { intensity: 1, periodMs: 600_000, backoffMs: [600_000, 600_000] },
    isElecting: () => false,
    launch() {},
    giveUp: () => void types.add("given-up"),
    emit: ({ type }) => void types.add(type),
  });
  onTestFinished(() => restarter.cancel());
  for (let time = 0; time < 5; time++) {
    restarter.onExit(error, { call: "apply", index: 7 });
    restarter.onFailedStart(error);
  }
  return types;
}

it.each([
  causedBy("ERR_STORAGE_FAILED", "EMFILE"),
  causedBy("ERR_STORAGE_FAILED", process.platform === "win32" ? "ENOMEM" : constants.errno.ENOMEM),
  causedBy("ERR_MACHINE_MODULE", "ENFILE"),
  causedBy("ERR_STOPPED", "ERR_WORKER_INIT_FAILED"),
  new RaftError("ERR_STORAGE_FAILED", "lmdb.node: cannot open shared object file: Too many open files"),
])("a shortage is retried without limit: %#", (error) => {
  expect(isFatal(error, "opening")).toBe(false);
  expect(eventsAfter(error)).toEqual(new Set(["restart"]));
});

it("an exhausted heap still counts as a crash", () => {
  expect(eventsAfter(causedBy("ERR_STOPPED", "ERR_WORKER_OUT_OF_MEMORY"))).toContain("given-up");
});

it("a missing module is fatal, after one more try if it follows a shortage", () => {
  const missing = causedBy("ERR_MACHINE_MODULE", "ERR_MODULE_NOT_FOUND");
  const shortage = new HiddenShortage();
  const endsPeer = (error: RaftError) => isFatal(shortage.explain(error, true) as RaftError, "opening");
  const errors = [missing, causedBy("ERR_STORAGE_FAILED", "EMFILE"), missing, missing];
  expect(errors.map(endsPeer)).toEqual([true, false, false, true]);
});
