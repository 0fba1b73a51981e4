import { readFileSync } from "node:fs";
import { Etcd3 } from "etcd3";
import { expect, it, onTestFinished } from "vitest";
import { startEtcd } from "../../../src/services/etcd/index.ts";
import { Host } from "../../../src/services/hosts/index.ts";
import { raftError } from "../../actors/fixtures/cluster.ts";

const file = (name: string) => readFileSync(new URL(`../etcd/fixtures/${name}`, import.meta.url));

it("reaches an etcd with TLS and users, also after its token has become invalid", async () => {
  const tls = { cert: file("server.pem"), key: file("server.key") };
  const etcd = await startEtcd({ peers: 1, host: "localhost", tls });
  onTestFinished(() => etcd.stop());
  const rootCertificate = file("ca.pem");
  const auth = { username: "root", password: "secret" };
  const client = new Etcd3({ hosts: [...etcd.hosts], credentials: { rootCertificate } });
  onTestFinished(() => client.close());
  await client.user("root").create(auth.password);
  await client.role("root").create();
  await client.user("root").addRole("root");
  await client.auth.authEnable();

  const options = { hosts: etcd.hosts, credentials: { rootCertificate }, prefix: "secure/" };
  const host = await Host.start({ etcd: { ...options, auth } });
  onTestFinished(() => host.stop());
  await host.propose({ op: "put", key: "k", value: 1 });
  // Each change of users makes the tokens of before invalid.
  const administrator = new Etcd3({ hosts: [...etcd.hosts], credentials: { rootCertificate }, auth });
  onTestFinished(() => administrator.close());
  await administrator.user("another").create("x");
  await host.propose({ op: "put", key: "k", value: 2 });
  expect(await host.query({ op: "get", key: "k" })).toBe(2);

  const wrong = { ...auth, password: "wrong" };
  expect(await raftError(Host.start({ etcd: { ...options, auth: wrong } }))).toMatchObject({
    message: expect.stringContaining("authentication failed"),
  });
  expect(await raftError(Host.start({ etcd: { ...options, auth: undefined } }))).toMatchObject({
    message: expect.stringContaining("user name is empty"),
  });
});

it("says which option is wrong", async () => {
  const wrong: readonly (readonly [object, string])[] = [
    [{}, "etcd: expected an object with the option etcd, got undefined"],
    [{ etcd: { hosts: "http://a" } }, "etcd.prefix: expected hosts and prefix in an object, got undefined"],
    [{ etcd: { hosts: [], prefix: "a" } }, "etcd.hosts: expected the address of at least one member, got []"],
    [{ etcd: { hosts: "a b", prefix: "a" } }, "etcd.hosts[0]: expected the address of a member, such as"],
    [{ etcd: { hosts: ["http://a", "https://b"], prefix: "a" } }, "all addresses to begin with https, or none"],
    [{ etcd: { hosts: "a", prefix: "a", prefx: 1 } }, "etcd.prefx: no such option: did you mean prefix?"],
    [
      { etcd: { hosts: "a", prefix: "a" }, directory: "data" },
      "directory: expected no value, since a host keeps all its data in etcd",
    ],
    [{ etcd: { hosts: "a", prefix: "a" }, peers: 3 }, "peers: no such option"],
  ];
  for (const [options, message] of wrong) {
    const error = await raftError(Host.start(options as Parameters<typeof Host.start>[0]));
    expect(error).toMatchObject({ code: "ERR_INVALID_OPTION", message: expect.stringContaining(message) });
  }
});
