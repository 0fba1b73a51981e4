import { expect, it, vi } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { EtcdError } from "../../../src/services/etcd/errors.ts";
import type { Message } from "../../../src/services/etcd/proto/messages.ts";
import { RetryingClient, type Watcher } from "../../../src/services/hosts/connection/etcd.ts";
import { Failover, type MemberLinks } from "../../../src/services/hosts/connection/failover.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { VirtualTime } from "./virtual-time.ts";

it.each([
  new EtcdError("RESOURCE_EXHAUSTED", "grpc: received message larger than max (3000000 vs. 2097152)"),
  new EtcdError("UNKNOWN", "auth: authentication failed, password was given for no password user"),
  new TypeError("a request that cannot be encoded"),
])("a request is not repeated after %s", async (error) => {
  const time = new VirtualTime();
  const etcd = new ModelEtcd(time, seededRandom(1)).client();
  vi.spyOn(etcd, "call").mockRejectedValueOnce(error);
  const requests = new RetryingClient(etcd, time.clock(), new AbortController().signal);
  const outcome = requests.call("Range", { key: "k" }).catch((failure: unknown) => failure);
  await time.pass(0);
  await time.pass(1_000);
  expect(await outcome).toBe(error);
});

it("a watch that is cancelled delivers nothing that was on its way", async () => {
  const time = new VirtualTime();
  const watch = vi.fn<MemberLinks["watch"]>(() => () => {});
  const { unreachable } = expect;
  const links = {
    count: 1,
    watch,
    call: () => unreachable(),
    probe: () => unreachable(),
    defragment: () => unreachable(),
  };
  const watcher = { onResponse: vi.fn(), onEnd: vi.fn() };
  const cancel = new Failover(links, time.clock(), 0).watch({ key: "k" }, watcher);
  await time.pass(0);
  cancel();
  const member = watch.mock.calls[0]?.[2] as Watcher;
  member.onResponse({ created: true } as Message<"WatchResponse">);
  member.onEnd(new EtcdError("CANCELLED", "Cancelled on client"));
  expect([watcher.onResponse.mock.calls, watcher.onEnd.mock.calls]).toEqual([[], []]);
});
