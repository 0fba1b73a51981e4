import { expect, onTestFinished, test, vi } from "vitest";
import { failureLogger, untilNoneIsLeft } from "../../../src/cli/etcd/failures.ts";
import { startEtcd } from "../../../src/services/etcd/index.ts";

test("each member that fails is reported, and the wait ends with the last", async () => {
  const stderr = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => stderr.mockRestore());
  const etcd = await startEtcd({ peers: 2, durability: "process", restart: { intensity: 0 }, logger: failureLogger });
  onTestFinished(() => etcd.stop());
  const ended = vi.fn();
  const waiting = untilNoneIsLeft(etcd.supervisor, new AbortController().signal).then(ended);
  for (const peer of etcd.supervisor.peers) {
    expect(ended).not.toHaveBeenCalled();
    await peer.crash();
    const line = expect.stringMatching(new RegExp(`^flotilla etcd: ${peer.id} .*it was crashed`));
    await vi.waitFor(() => expect(stderr).toHaveBeenCalledWith(line), { timeout: 20_000 });
  }
  await waiting;
  expect(stderr).toHaveBeenCalledWith(expect.stringContaining("only 1 of 2 members are left"));
  await untilNoneIsLeft(etcd.supervisor, new AbortController().signal);
});
