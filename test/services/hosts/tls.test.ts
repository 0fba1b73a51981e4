import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createSecureServer, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { PassThrough } from "node:stream";
import { connect } from "node:tls";
import { describe, expect, it, onTestFinished } from "vitest";
import { Members } from "../../../src/services/hosts/connection/members.ts";
import { parseEtcdOptions } from "../../../src/services/hosts/options.ts";
import { isInstalled } from "../../fixtures/programs.ts";

const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === "::1"));

/** Sends a request to a server at `ip`, whose certificate has `names`. It answers with the server name that it got. */
async function request(ip: string, names: string): Promise<Error> {
  const key = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout -";
  const line = `req -x509 ${key} -subj /CN=etcd -addext subjectAltName=${names}`;
  const pem = execFileSync("openssl", line.split(" "), { stdio: "pipe" });
  let name = "";
  const server = createSecureServer({ key: pem, cert: pem });
  server.on("secureConnection", ({ servername }) => (name = servername || ""));
  server.on("stream", (stream: ServerHttp2Stream) => {
    const message = `connected as ${name}`;
    stream.resume().respond({ "grpc-status": 12, "grpc-message": message }, { endStream: true });
  });
  await once(server.listen(0, ip), "listening");
  const hosts = `https://${isIP(ip) === 6 ? `[${ip}]` : ip}:${(server.address() as AddressInfo).port}`;
  const members = await Members.connect(
    parseEtcdOptions({ hosts, prefix: "p/", credentials: { rootCertificate: pem } }),
  );
  onTestFinished(() => {
    members.close();
    server.close();
  });
  return members.call(0, "Range", {}, 60_000).then(
    () => expect.unreachable(),
    (error) => error,
  );
}

/** Whether this Node.js throws for an IP address as the server name. */
function refusesAddress(): boolean {
  const socket = new PassThrough();
  try {
    connect({ socket, servername: "127.0.0.1" })
      .on("error", () => {})
      .destroy();
    return false;
  } catch {
    return true;
  }
}

describe.skipIf(!isInstalled("openssl")).each(["127.0.0.1", ...(hasIpv6 ? ["::1"] : [])])("TLS to %s", (ip) => {
  it("accepts a certificate for that address, and sends a placeholder name only if Node.js needs one", async () => {
    expect((await request(ip, `IP:${ip}`)).message).toBe(`connected as ${refusesAddress() ? "etcd.invalid" : ip}`);
  });

  it("refuses a certificate for other addresses and names", async () => {
    const { message } = await request(ip, "IP:127.0.0.2,IP:::2,DNS:localhost,DNS:etcd.invalid");
    expect(message).toContain("does not match certificate");
  });
});
