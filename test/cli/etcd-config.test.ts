import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parseFlags } from "../../src/cli/etcd-flags.ts";
import { temporaryFolder } from "../actors/fixtures/cluster.ts";

function parseWith(content: string | Buffer, args: string[] = [], environment = {}) {
  const file = join(temporaryFolder(), "etcd.yml");
  writeFileSync(file, content);
  const warnings: string[] = [];
  const values = parseFlags(args, { ...environment, ETCD_CONFIG_FILE: file }, (warning) => warnings.push(warning));
  return { ...values, warnings };
}

const CONFIG = `# A comment
name: 007
data-dir:
auth-token:
proxy: off
quota-backend-bytes: 8589934592
snapshot-count: 0
unsafe-no-fsync: yes
enable-pprof: false
discovery-srv: etcd.example
cipher-suites: [A, B]
experimental-watch-progress-notify-interval: 5000000000
client-transport-security:
  cert-file: 'ä.pem'
  client-cert-auth: true
  auto-tls: false
  allowed-cn: [a, b]
  Allowed-Hostname: c
ClientTLSInfo:
  CRLFile: revoked.crl
peer-transport-security:
  key-file: peer.key
  allowed-cn: [peer]
`;

test.each([
  ["UTF-8", CONFIG],
  ["a byte order mark and CRLF", `\ufeff${CONFIG.replaceAll("\n", "\r\n")}`],
  ["UTF-16LE", Buffer.from(`\ufeff${CONFIG}`, "utf16le")],
  ["UTF-16BE", Buffer.from(`\ufeff${CONFIG}`, "utf16le").swap16()],
])("a configuration file with %s replaces etcd's flags and the environment", (_, content) => {
  const values = parseWith(content, ["--data-dir=flag", "--peers=3"], { ETCD_MAX_TXN_OPS: "1" });
  expect(values).toMatchObject({
    name: "007",
    peers: "3",
    "quota-backend-bytes": "8589934592",
    "unsafe-no-fsync": true,
    "cipher-suites": "A,B",
    "experimental-watch-progress-notify-interval": "5000000000ns",
    "cert-file": "ä.pem",
    "client-cert-auth": true,
    "client-cert-allowed-cn": "a,b",
    "client-cert-allowed-hostname": "c",
    "client-crl-file": "revoked.crl",
    "auth-token": "simple",
    warnings: [expect.stringContaining('"discovery-srv" is not supported')],
  });
  for (const name of ["data-dir", "max-txn-ops", "key-file"]) expect(values).not.toHaveProperty(name);
});

test.each([
  ["name: [", /cannot use .*etcd\.yml.*line 1/],
  ["ETCD_NAME=a", /must consist of lines such as "name: value"/],
  ["client-cert-auth: true", /move "client-cert-auth" into the section client-transport-security/],
])("the configuration %j is refused", (content, message) => {
  expect(() => parseWith(content)).toThrow(message);
});
