import { readFileSync } from "node:fs";
import { Etcd3 } from "etcd3";
import { describe, expect, it, vi } from "vitest";
import { startEtcd } from "../../../../src/services/etcd/index.ts";

const file = (name: string) => readFileSync(new URL(`../fixtures/${name}`, import.meta.url));

describe("an etcd with TLS", () => {
  it("takes the name in a client's certificate for that of its user", async () => {
    const tls = { cert: file("server.pem"), key: file("server.key"), ca: file("ca.pem"), requestCert: true };
    const logger = { debug() {}, info() {}, warn: vi.fn(), error() {} };
    const etcd = await startEtcd({ peers: 1, host: "localhost", tls, logger });
    const credentials = {
      rootCertificate: file("ca.pem"),
      certChain: file("client.pem"),
      privateKey: file("client.key"),
    };
    const client = new Etcd3({ hosts: [...etcd.hosts], credentials });
    try {
      await client.put("a").value("1");
      const ann = client.user("ann");
      await ann.create("1");
      await client.user("root").create("1");
      await client.role("writer").create();
      await client.role("writer").grant({ permission: "Write", range: client.range({ prefix: "a" }) });
      await ann.addRole("writer");
      await client.user("root").addRole("root");
      await client.auth.authEnable();
      await client.put("a").value("2");
      await expect(client.get("a").string()).rejects.toThrow("permission denied");

      const stranger = new Etcd3({ hosts: [...etcd.hosts], credentials: { rootCertificate: file("ca.pem") } });
      await expect(stranger.get("a").string()).rejects.toThrow();
      stranger.close();
      const refusal = expect.stringMatching(/^refused a TLS connection .* certificate/);
      await expect.poll(() => logger.warn.mock.calls.flat(), { timeout: 60_000 }).toContainEqual(refusal);
    } finally {
      client.close();
      await etcd.stop();
    }
  });
});
