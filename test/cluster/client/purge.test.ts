import { expect, test } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { verdict } from "../../../src/cluster/client/call-errors.ts";
import { Purge } from "../../../src/cluster/client/purge.ts";

test.each([true, false])("a stop ends a purge with ERR_STOPPED (a command in flight: %s)", async (isInFlight) => {
  const stopped = new RaftError("ERR_STOPPED", "the supervisor was stopped");
  const context = { inform() {}, stallCause: () => undefined };
  await expect(Purge.run({}, context, () => Promise.reject(verdict(isInFlight, stopped)))).rejects.toBe(stopped);
});
