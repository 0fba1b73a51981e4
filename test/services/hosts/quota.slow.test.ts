import { expect, it } from "vitest";
import { isSoak } from "../../built/seed.ts";
import { hostsQuota } from "../../soak/hosts-quota.ts";
import { hasEtcd } from "./etcd-servers.ts";

it.skipIf(!hasEtcd)(
  "writes ten states in a real etcd with the least quota that the manual allows, without an alarm",
  async () => {
    const figures = await hostsQuota({ megabytes: isSoak() ? 40 : 20, dist: false });
    expect(Number(figures["snapshots"]) * Number(figures["state, bytes"])).toBeGreaterThan(
      Number(figures["quota, bytes"]),
    );
    expect(figures["largest dbSize, bytes"]).toBeLessThan(Number(figures["quota, bytes"]));
  },
  300_000,
);
