import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { connect } from "node:http2";
import { Agent, get, type RequestOptions } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { type TlsFlags, tlsOf } from "../../../src/cli/etcd/tls.ts";
import { limitsOf } from "../../../src/services/etcd/limits.ts";
import type { Method } from "../../../src/services/etcd/transport/call.ts";
import type { Exchange } from "../../../src/services/etcd/transport/exchange.ts";
import { Pause } from "../../../src/services/etcd/transport/pause.ts";
import { Port } from "../../../src/services/etcd/transport/port.ts";
import { refusalLog } from "../../../src/services/etcd/transport/tls-refusals.ts";

const hasOpenssl = /^OpenSSL [3-9]/.test(String(spawnSync("openssl", ["version"]).stdout));
let directory = "";
let files = 0;
const path = (name: string) => join(directory, name);
const text = (name: string) => readFileSync(path(name), "latin1");
const openssl = (args: string) => execFileSync("openssl", args.split(" "), { cwd: directory, stdio: "pipe" });

function write(content: string | Buffer): string {
  const file = path(`file${files++}`);
  writeFileSync(file, content);
  return file;
}

/** Writes name.pem and name.key. Without `names`, it is a CA. */
function issue(name: string, serial: number, issuer?: string, names?: string): void {
  const key = `-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout ${name}.key`;
  const signer = issuer ? ` -CA ${issuer}.pem -CAkey ${issuer}.key` : "";
  const extension = names ? `subjectAltName=${names}` : "basicConstraints=critical,CA:true";
  openssl(
    `req -config req.cnf -x509 ${key} -out ${name}.pem -subj /CN=${name} -set_serial ${serial} -addext ${extension}${signer}`,
  );
}

/** An expired revocation list in PEM. */
function crl(...serials: string[]): string {
  writeFileSync(
    path("index"),
    serials.map((one) => `R\t400101000000Z\t200101000000Z\t${one}\tx\t/CN=${one}\n`).join(""),
  );
  const dates = "-crl_lastupdate 20200101000000Z -crl_nextupdate 20200102000000Z";
  return String(openssl(`ca -config ca.cnf -gencrl -cert ca.pem -keyfile ca.key ${dates}`));
}

const der = (...pems: string[]) => Buffer.concat(pems.map((pem) => Buffer.from(pem.split("-----")[2] ?? "", "base64")));
const as = (name: string) => ({
  cert: text(`${name}.pem`) + (name === "cy" ? text("mid.pem") : ""),
  key: text(`${name}.key`),
});
const trusted = () => ({ "trusted-ca-file": path("ca.pem") });
const keyPair = () => ({ "cert-file": path("server.pem"), "key-file": path("server.key") });

async function answer(exchange: Exchange): Promise<void> {
  exchange.respond(200, {});
  exchange.end();
}

async function serve(flags: TlsFlags) {
  const warnings: string[] = [];
  const users: string[] = [];
  const { tls } = tlsOf({ ...keyPair(), ...flags }, true, (message) => warnings.push(message));
  const who: Method = (call) => {
    users.push(call.commonName);
    call.end();
    return { onMessage() {} };
  };
  const refusals: string[] = [];
  const clock = { now: 0 };
  const log = refusalLog(
    (message) => refusals.push(message),
    () => clock.now,
  );
  const port = new Port(new Map([["/who", who]]), answer, limitsOf(), tls, new Pause(), undefined, log);
  const url = `https://127.0.0.1:${await port.listen(["127.0.0.1"], 0)}`;
  onTestFinished(() => port.close());
  /** Resolves with the name in the server's certificate, or "refused". */
  const visit = (options: RequestOptions = {}) =>
    new Promise<unknown>((resolve) => {
      get(url, { agent: false, ca: text("ca.pem"), ...options }, (response) => {
        resolve((response.socket as TLSSocket).getPeerCertificate().subject?.CN);
        response.resume();
      }).on("error", () => resolve("refused"));
    });
  const admitted = async () => {
    const names = ["nobody", "ann", "bob", "cy", "stranger"];
    const results = await Promise.all(names.map((name) => visit(name === "nobody" ? {} : as(name))));
    return names.filter((_, at) => results[at] !== "refused").join(" ");
  };
  return { url, warnings, refusals, clock, users, visit, admitted };
}

describe.skipIf(!hasOpenssl)("the TLS flags of flotilla etcd", () => {
  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), "flotilla-tls-"));
    writeFileSync(path("req.cnf"), "[req]\ndistinguished_name=dn\n[dn]\n");
    writeFileSync(path("ca.cnf"), "[ca]\ndefault_ca=own\n[own]\ndatabase=index\ndefault_md=sha256\n");
    issue("ca", 1);
    issue("mid", 2, "ca");
    issue("server", 3, "mid", "IP:127.0.0.1");
    issue("renewed", 4, "mid", "IP:127.0.0.1");
    for (const name of ["server.pem", "renewed.pem"]) writeFileSync(path(name), text(name) + text("mid.pem"));
    issue("ann", 0x80, "ca", "DNS:ann.example.org");
    issue("bob", 6, "ca", "DNS:*.bob.example.org,IP:127.0.0.6");
    issue("cy", 7, "mid", "DNS:cy.example.org");
    issue("stranger", 8, undefined, "DNS:ann.example.org");
    issue("encipherer", 9, "ca", "DNS:e.example.org -addext keyUsage=keyEncipherment");
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  it.each<[string, () => TlsFlags, string]>([
    ["no CA", () => ({}), "nobody ann bob cy stranger"],
    ["a CA", trusted, "ann bob cy"],
    ["an intermediate CA", () => ({ "trusted-ca-file": path("mid.pem") }), "cy"],
    ["an empty list", () => ({ ...trusted(), "client-crl-file": write(crl()) }), "ann bob cy"],
    ["a revoked client", () => ({ ...trusted(), "client-crl-file": write(crl("09", "80")) }), "bob cy"],
    ["a revoked intermediate", () => ({ ...trusted(), "client-crl-file": write(crl("02")) }), "ann bob"],
    ["a revoked root, which cy does not send", () => ({ ...trusted(), "client-crl-file": write(crl("01")) }), "cy"],
    ["two lists", () => ({ ...trusted(), "client-crl-file": write(crl("06") + crl("07")) }), "ann"],
    ["DER", () => ({ ...trusted(), "client-crl-file": write(der(crl("06"))) }), "ann cy"],
    ["two lists in DER", () => ({ ...trusted(), "client-crl-file": write(der(crl("06"), crl("07"))) }), "ann"],
    [
      "host names",
      () => ({ ...trusted(), "client-cert-allowed-hostname": "ANN.example.org, a.bob.example.org" }),
      "ann bob",
    ],
    ["an address", () => ({ ...trusted(), "client-cert-allowed-hostname": "127.0.0.6,ann,.example.org" }), "bob"],
    ["common names", () => ({ ...trusted(), "client-cert-allowed-cn": "cy,Ann,stranger" }), "cy"],
  ])("admits the right clients with %s", async (_, flags, expected) => {
    const server = await serve(flags());
    expect(await server.admitted()).toBe(expected);
    expect(server.warnings).toEqual([]);
  });

  it.each([
    [true, "ann"],
    [false, ""],
  ])("with --client-cert-auth=%s, takes the user to be %j", async (auth, user) => {
    const { url, users } = await serve({ ...trusted(), "client-cert-auth": auth });
    const session = connect(url, { ca: text("ca.pem"), ...as("ann") });
    const stream = session.request({ ":method": "POST", ":path": "/who", "content-type": "application/grpc" });
    await new Promise((resolve) => stream.on("response", resolve).end());
    session.destroy();
    expect(users).toEqual([user]);
  });

  it.each<[string, string, () => TlsFlags]>([
    ["encipherer", "INVALID_PURPOSE (keyUsage must allow digitalSignature", () => ({})],
    ["stranger", "SELF_SIGNED", () => ({})],
    ["nobody", "did not return a certificate", () => ({})],
    ["ann", "--client-crl-file", () => ({ "client-crl-file": write(crl("80")) })],
    ["ann", "--client-cert-allowed-cn", () => ({ "client-cert-allowed-cn": "bob" })],
    ["ann", "--client-cert-allowed-hostname", () => ({ "client-cert-allowed-hostname": "127.0.0.6" })],
  ])("logs once a minute that %s is refused: %s", async (name, reason, flags) => {
    const { visit, refusals, clock } = await serve({ ...trusted(), ...flags() });
    for (const [now, lines] of [
      [0, 1],
      [59_999, 1],
      [60_000, 2],
    ] as const) {
      clock.now = now;
      expect([await visit(name === "nobody" ? {} : as(name)), await visit(as("bob"))]).toEqual(["refused", "server"]);
      await expect.poll(() => refusals, { timeout: 60_000 }).toHaveLength(lines);
    }
    expect(refusals[0]).toContain(reason);
    expect(refusals[0]).toContain("from 127.0.0.1");
  });

  it("restricts versions and cipher suites", async () => {
    const old = { maxVersion: "TLSv1.2" } as const;
    expect(await (await serve({ "tls-min-version": "TLS1.3" })).visit(old)).toBe("refused");
    expect(await (await serve({ "tls-max-version": "TLS1.2" })).visit({ minVersion: "TLSv1.3" })).toBe("refused");
    expect(await (await serve({ "cipher-suites": "TLS_AES_128_GCM_SHA256" })).visit(old)).toBe("refused");
    const { visit, warnings } = await serve({ "cipher-suites": "TLS_X, TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256" });
    expect(await visit({ ...old, ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256" })).toBe("server");
    expect(await visit({ ...old, ciphers: "ECDHE-ECDSA-AES256-GCM-SHA384" })).toBe("refused");
    expect(await visit({ minVersion: "TLSv1.3" })).toBe("server");
    expect(warnings).toEqual([expect.stringContaining('"TLS_X" is unknown')]);
  });

  it.each(["TLSv1.2", "TLSv1.3"] as const)("refuses a revoked client that has a session of %s", async (maxVersion) => {
    const list = write(crl());
    const { visit, warnings } = await serve({ ...trusted(), "client-crl-file": list });
    const client = { ...as("cy"), maxVersion, agent: new Agent() };
    expect(await visit(client)).toBe("server");
    renameSync(write(crl("02")), list);
    expect(await visit(client)).toBe("refused");
    writeFileSync(list, crl().slice(0, 100));
    expect([await visit(client), await visit(as("ann"))]).toEqual(["refused", "server"]);
    expect(warnings).toEqual([expect.stringContaining(`--client-crl-file ${list} cannot be used: it is truncated`)]);
  });

  it("serves a renewed certificate once it is complete", async () => {
    const [cert, key] = [write(text("server.pem")), write(text("renewed.key"))];
    const link = path("link");
    symlinkSync(path("server.key"), link);
    const { visit, warnings } = await serve({ "cert-file": cert, "key-file": link });
    const renewed = text("renewed.pem");
    const keepsOld = async (content: string, cause: string) => {
      writeFileSync(cert, content);
      expect([await visit(), await visit()]).toEqual(["server", "server"]);
      expect(warnings.splice(0)).toEqual([expect.stringContaining(cause)]);
    };
    await keepsOld(renewed, `does not match --key-file ${link}`);
    symlinkSync(key, path("next"));
    renameSync(path("next"), link);
    await keepsOld("", "it is empty");
    await keepsOld(renewed.slice(0, -100), "it is truncated");
    await keepsOld(renewed.slice(0, -text("mid.pem").length), "lacks the intermediate");
    writeFileSync(cert, renewed);
    expect(await visit()).toBe("renewed");
    rmSync(key);
    expect(await visit()).toBe("renewed");
    expect(warnings).toEqual([expect.stringContaining("ENOENT")]);
  });

  it.each(["cert-file", "key-file", "trusted-ca-file", "client-crl-file"])("names an invalid --%s", (flag) => {
    for (const file of [path("missing"), write(""), write("0 text"), write(text("ca.pem").slice(0, 200))]) {
      const start = () => tlsOf({ ...keyPair(), ...trusted(), [flag]: file }, true, () => {});
      expect(start).toThrow(`--${flag} ${file} cannot be used`);
    }
  });

  it.each<TlsFlags>([
    { "client-cert-auth": true },
    { "client-crl-file": "revoked.crl" },
    { "client-cert-allowed-cn": "ann" },
    { "client-cert-allowed-hostname": "ann" },
  ])("refuses %j where no certificate would be checked against a CA", (flags) => {
    const [name] = Object.keys(flags);
    expect(() => tlsOf({ ...keyPair(), ...flags }, true, () => {})).toThrow(`--${name} needs --trusted-ca-file`);
    expect(() => tlsOf(flags, false, () => {})).toThrow(`--${name} has no effect on a URL that begins with http`);
  });

  it.each<[TlsFlags, string]>([
    [{ "tls-min-version": "TLS1.1" }, 'expected TLS1.2 or TLS1.3, got "TLS1.1"'],
    [{ "tls-min-version": "TLS1.3", "tls-max-version": "TLS1.2" }, "is above"],
    [{ "tls-min-version": "TLS1.3", "cipher-suites": "TLS_AES_128_GCM_SHA256" }, "is for TLS 1.2"],
    [{ "cipher-suites": "TLS_X,Y" }, 'got "TLS_X,Y"'],
    [{ "client-cert-allowed-cn": "a", "client-cert-allowed-hostname": "a" }, "exclude each other"],
  ])("refuses %j", (flags, message) => {
    expect(() => tlsOf({ ...keyPair(), ...trusted(), ...flags }, true, () => {})).toThrow(message);
  });
});
