import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parseFlags } from "../../../src/cli/etcd/flags.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";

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
enable-v2: true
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
  const values = parseWith(content, ["--name=flag", "--peers=3"], { ETCD_ADVERTISE_CLIENT_URLS: "http://a:1" });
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
    warnings: ['"enable-v2" is not supported', "ETCD_ADVERTISE_CLIENT_URLS", '--name is "flag"'].map((text) =>
      expect.stringContaining(text),
    ),
  });
  for (const name of ["data-dir", "advertise-client-urls", "key-file"]) expect(values).not.toHaveProperty(name);
});

test.each([
  ["name: [", /cannot use .*etcd\.yml.*line 1/],
  ["ETCD_NAME=a", /must consist of lines such as "name: value"/],
  ["client-cert-auth: true", /move "client-cert-auth" into the section client-transport-security/],
  ["client-security: { client-cert-auth: true }", /"client-security" has "client-cert-auth"/],
  ["client-transport-security: { ca-file: ca.pem }", /"ca-file" in client-transport-security would be ignored/],
  ["ClientTLSInfo: { ClientCertAuth: true }", /"clientcertauth" in clienttlsinfo would be ignored/],
  ["discovery-config: { token: a }", /remove the section discovery-config/],
])("the configuration %j is refused", (content, message) => {
  expect(() => parseWith(content)).toThrow(message);
});

const BESIDE =
  "data-dir: data\nmax-txn-ops: 5\nunsafe-no-fsync: true\nclient-transport-security: { client-cert-auth: false }";

test.each([
  "--client-cert-auth",
  "--trusted-ca-file=ca.pem",
  "--listen-client-urls=https://127.0.0.1:2379",
  "--enable-grpc-gateway=false",
  "--auth-token=",
  "--data-dir=other",
  "--unsafe-no-fsync=false",
  "--max-txn-ops=1",
  "--quota-backend-bytes=1",
  "--initial-cluster-state=existing",
])("%s is refused beside a file that says otherwise", (flag) => {
  expect(() => parseWith(BESIDE, [flag])).toThrow(/is ignored beside --config-file: move it into .*etcd\.yml/);
});

test("variables beside a file are checked like flags", () => {
  expect(() => parseWith(BESIDE, [], { ETCD_CLIENT_CERT_AUTH: "1" })).toThrow('ETCD_CLIENT_CERT_AUTH is "true"');
  expect(() => parseWith(BESIDE, [], { ETCD_INITIAL_CLUSTER: "a=x,b=y" })).toThrow("may name only this member");
  expect(() => parseWith("name: a", [], { ETCD_DATA_DIR: "data" })).toThrow('ETCD_DATA_DIR is "data"');
});

test("the refusal of a data directory says where the file keeps the keys", () => {
  expect(() => parseWith(BESIDE, ["--data-dir=other"])).toThrow("the keys are in data,");
  expect(() => parseWith("name: a", [], { ETCD_DATA_DIR: "data" })).toThrow("the keys are in a.etcd,");
});

test("what agrees with the file, or has no effect anyway, is accepted beside it", () => {
  const args = ["--max-txn-ops=5", "--client-cert-auth=false", "--cert-file=", "--log-level=debug"];
  const values = parseWith(BESIDE, args, { ETCD_DATA_DIR: "/var/lib/etcd/default" });
  expect(values).toMatchObject({ "data-dir": "data", warnings: [] });
});
