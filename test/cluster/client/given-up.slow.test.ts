import { expect, it, onTestFinished, vi } from "vitest";
import { Supervisor } from "../../../src/index.ts";
import { newDirectory } from "../../actors/attach/shared.ts";
import { PATIENT, raftError } from "../../actors/fixtures/cluster.ts";

const machine = new URL("./fixtures/unrestorable.js", import.meta.url);
const CAUSE = { message: expect.stringContaining("cannot restore") };

it("once a majority is given up, first answers reject in every process, and each prints the cause once", async () => {
  const emitWarning = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => emitWarning.mockRestore());
  const options = { peers: 1, machine, directory: await newDirectory(), attach: true, restart: false } as const;
  await using owner = await Supervisor.start(options);
  await using attached = await Supervisor.start(options);
  const supervisor = owner.supervisor as Supervisor;
  const answered = attached.watch(null);
  await answered.next();
  const later = raftError(answered.next());

  await owner.propose(1, PATIENT);
  await supervisor.peer("p1").snapshot();
  await supervisor.peer("p1").crash();
  const engines = [supervisor, owner, attached];
  const waiting = engines.flatMap((engine) => [engine.watch(null).next(), engine.alarm(null, 1)].map(raftError));
  await expect(supervisor.peer("p1").start()).rejects.toMatchObject(CAUSE);
  for (const error of await Promise.all(waiting)) expect(error).toMatchObject(CAUSE);

  await using late = await Supervisor.start(options);
  for (const engine of [...engines, late]) await expect(engine.alarm(null, 1)).rejects.toMatchObject(CAUSE);
  expect(emitWarning.mock.calls.filter(([text]) => String(text).includes("cannot restore"))).toHaveLength(3);
  await Promise.all([attached.stop(), late.stop()]);
  expect(await later).toMatchObject({ code: "ERR_STOPPED" });
});
