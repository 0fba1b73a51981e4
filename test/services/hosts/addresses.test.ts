import { expect, test } from "vitest";
import { parseEtcdOptions } from "../../../src/services/hosts/options.ts";

test.each([
  ["http://etcd:80", "etcd:80"],
  [" HTTPS://Etcd:443/ ", "etcd:443"],
  ["etcd:80", "etcd:80"],
  ["http://etcd:443", "etcd:443"],
  ["https://[::1]:443", "[::1]:443"],
  ["http://[::80]", "[::80]:2379"],
  ["https://etcd", "etcd:2379"],
])("the address %s means %s", (hosts, address) => {
  expect(parseEtcdOptions({ hosts, prefix: "p/" }).addresses).toEqual([address]);
});

test.each(["unix://etcd", "http://", "etcd/v3", "etcd?a", "etcd#a", "root@etcd"])("%s is no address", (hosts) => {
  expect(() => parseEtcdOptions({ hosts, prefix: "p/" })).toThrow("expected the address of a member");
});
