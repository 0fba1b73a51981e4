import { expect, it } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { ERRORS, EtcdError } from "../../../src/services/etcd/errors.ts";
import { type Etcd, RetryingClient } from "../../../src/services/hosts/connection/etcd.ts";
import { HostLease } from "../../../src/services/hosts/host-lease.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { VirtualTime } from "./virtual-time.ts";

it.each([
  ["a keep-alive", new EtcdError(...ERRORS.leaseNotFound)],
  ["a put", new EtcdError("UNAVAILABLE", "the lease was not kept alive")],
])("replaces a lease that %s has not found", async (request, error) => {
  const time = new VirtualTime();
  const client = new ModelEtcd(time, seededRandom(1)).client();
  const etcd: Etcd = {
    ...client,
    call: (method, fields) => (method === "LeaseKeepAlive" ? Promise.reject(error) : client.call(method, fields)),
  };
  const ticks: boolean[] = [];
  const requests = new RetryingClient(etcd, time.clock(), new AbortController().signal);
  const lease = new HostLease(requests, time.clock(), { onTick: (isNew) => ticks.push(isNew), onRenewed() {} });
  await time.settled(lease.begin());
  const first = lease.lease ?? 0n;
  if (request === "a put") lease.notFound(first);
  await time.pass(4_000);
  expect(ticks).toEqual([true]);
  expect(lease.lease).toBeGreaterThan(first);
});
