import * as grpc from "@grpc/grpc-js";
import { expect, it } from "vitest";
import { NODE_CLOCK } from "../../../src/base/time/clock.ts";
import { EtcdError } from "../../../src/services/etcd/errors.ts";
import { hasBulkWindow } from "../../../src/services/hosts/connection/channel-options.ts";
import { RetryingClient } from "../../../src/services/hosts/connection/etcd.ts";
import { Failover, type MemberLinks } from "../../../src/services/hosts/connection/failover.ts";

it("only the large reads of a start get the large window, and not while the link is slow", async () => {
  const windows: string[] = [];
  let timeouts = 0;
  const call = async (_member: number, _method: string, _request: object, _timeoutMs: number, isBulk: boolean) => {
    windows.push(isBulk ? "large" : "default");
    if (timeouts-- > 0) throw new EtcdError("DEADLINE_EXCEEDED", "too slow");
    return {};
  };
  const etcd = new Failover({ count: 1, call } as unknown as MemberLinks, NODE_CLOCK, 0);
  const requests = new RetryingClient(etcd, { ...NODE_CLOCK, now: () => 0 }, new AbortController().signal);
  await requests.call("Range", {}, true);
  requests.readsInBulk = true;
  await requests.call("Range", {});
  await requests.call("Txn", {}, true);
  expect(windows.splice(0)).toEqual(["default", "default", "default"]);
  timeouts = 1;
  await requests.call("Range", {}, true);
  await requests.call("Range", {}, true);
  expect(windows).toEqual(["large", "default", "large"]);
});

it("the large window is used with the installed grpc-js, and not with the exports of 1.13", () => {
  const { ServerMetricRecorder: _, ...earlier } = grpc;
  expect([hasBulkWindow(grpc), hasBulkWindow(earlier)]).toEqual([true, false]);
});
