import { expect, it, onTestFinished, vi } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { parseHostOptions } from "../../../src/services/hosts/options.ts";
import { ReplicaRunner } from "../../../src/services/hosts/replica-runner.ts";

const threads = vi.hoisted(() => [] as { onExit(exit: object): void; onMessage(event: object): void }[]);

vi.mock("../../../src/cluster/threads/supervised-thread.ts", () => ({
  SupervisedThread: class {
    constructor(options: (typeof threads)[number]) {
      threads.push(options);
    }
    async requestStop() {}
    async terminate() {}
  },
}));

it("a first start reloads if a snapshot has replaced the log that it was reading", async () => {
  const events: string[] = [];
  const runner = new ReplicaRunner({
    ...parseHostOptions({ etcd: { hosts: ["127.0.0.1"], prefix: "unused/" }, restart: false }),
    channel: (port) => port.close(),
    emit: ({ type }) => events.push(type),
    stallCause: () => {},
    warn: expect.unreachable,
  });
  onTestFinished(() => runner.stop());
  threads[0]?.onExit({ code: 1, error: new RaftError("ERR_COMPACTED", "a snapshot has replaced a part of the log") });
  threads[1]?.onMessage({ kind: "up", cluster: "c" });
  await runner.up;
  expect(events).toEqual(["up"]);
});
