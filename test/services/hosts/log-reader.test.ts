import { expect, it } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { RetryingClient } from "../../../src/services/hosts/connection/etcd.ts";
import { Layout } from "../../../src/services/hosts/layout.ts";
import { LogReader } from "../../../src/services/hosts/log/log-reader.ts";
import type { KeyValue } from "../../../src/services/hosts/log/stored-log.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { VirtualTime } from "./virtual-time.ts";

it("takes a host's own batch immediately only after the batch that it has read", () => {
  const time = new VirtualTime();
  const layout = new Layout("p/");
  const read: string[] = [];
  const reader = new LogReader({
    requests: new RetryingClient(
      new ModelEtcd(time, seededRandom(1)).client(),
      time.clock(),
      new AbortController().signal,
    ),
    layout,
    clock: time.clock(),
    onPut: ({ key }) => read.push(key),
    onHost: () => {},
    onGap: () => {},
    warn: expect.unreachable,
    lastApplied: () => 0,
    onLost: (error) => {
      throw error;
    },
  });
  const batch = (name: string, mod_revision: number): KeyValue => ({
    key: name,
    value: Buffer.alloc(0),
    mod_revision,
    version: 1,
  });
  const head = (name: string, mod_revision: number) => ({
    ...batch(layout.head, mod_revision),
    value: Buffer.from(name),
    version: mod_revision - 4,
  });
  reader.put(batch("first", 5), undefined);
  reader.put(batch("second", 6), head("first", 5));
  // Another history has another batch at the same revision.
  reader.put(batch("third", 7), head("other", 6));
  reader.put(batch("fourth", 9), head("third", 7));
  expect(read).toEqual(["first", "second"]);
  expect(reader.revision).toBe(6);
});
