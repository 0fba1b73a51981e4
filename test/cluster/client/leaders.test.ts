import { expect, it } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { Leaders } from "../../../src/cluster/client/leaders.ts";

it("a wait for the leader ends with its own signal, with the leader, or with the client", async () => {
  const leaders = new Leaders<{ peer: string }>();
  const [channel, controller] = [{ peer: "p1" }, new AbortController()];
  const [impatient, patient] = [leaders.wait(controller.signal), leaders.wait(new AbortController().signal)];
  controller.abort();
  await expect(impatient).rejects.toMatchObject({ code: "ERR_ABORTED" });
  leaders.onView(channel, 1, "p1");
  expect(await patient).toBe("p1");
  leaders.onClosed(channel);
  const [waiting, stopped] = [leaders.wait(undefined), new RaftError("ERR_STOPPED", "stopped")];
  leaders.end(stopped);
  await expect(waiting).rejects.toBe(stopped);
  await expect(leaders.wait(undefined)).rejects.toBe(stopped);
});
