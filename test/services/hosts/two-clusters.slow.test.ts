import { expect, it } from "vitest";
import { Host } from "../../../src/services/hosts/index.ts";
import { EtcdServers, hasEtcd } from "./etcd-servers.ts";

it.skipIf(!hasEtcd)("a host refuses members of two clusters before it writes, and ignores a silent one", async () => {
  await using one = await EtcdServers.start(1);
  await using other = await EtcdServers.start(1);
  await Promise.all([one.ready(), other.ready()]);
  const etcd = { hosts: [...one.hosts, ...other.hosts], prefix: "app/" };
  await expect(Host.start({ etcd })).rejects.toMatchObject({
    code: "ERR_INVALID_OPTION",
    message: expect.stringContaining("different clusters"),
  });
  for (const servers of [one, other]) expect(await servers.ctl("get", "--prefix", "app/")).toBe("");

  await other.pause(0);
  await using host = await Host.start({ etcd });
  expect(await one.ctl("get", "--prefix", "app/")).toContain(host.cluster);
});
