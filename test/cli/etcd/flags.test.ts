import { writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { FLAGS, HONOURED } from "../../../src/cli/etcd/flag-table.ts";
import { parseFlags } from "../../../src/cli/etcd/flags.ts";
import { etcdHelp } from "../../../src/cli/etcd/help.ts";
import { settingsOf } from "../../../src/cli/etcd/settings.ts";
import { temporaryFolder } from "../../actors/fixtures/cluster.ts";

function read(args: string[], environment = {}) {
  const warnings: string[] = [];
  const warn = (warning: string) => void warnings.push(warning);
  const { "config-file": _, ...values } = parseFlags(args, environment, warn);
  const { limits, ...settings } = settingsOf({ ...values, "config-file": undefined }, warn);
  return { ...values, ...settings, ...limits, warnings };
}

/** Functions that read one setting as a flag, as a variable, and as a key of the file. */
function sourcesOf(name: string, text: string) {
  const file = join(temporaryFolder(), "etcd.yml");
  writeFileSync(file, `${name}: ${text}`);
  return [
    () => read([`--${name}=${text}`]),
    () => read([], { [`ETCD_${name.toUpperCase().replaceAll("-", "_")}`]: text }),
    () => read(["--config-file", file]),
  ];
}

const RETENTION = "auto-compaction-retention";
const INTERVAL = "watch-progress-notify-interval";
const warned = (text: string) => ({ warnings: [expect.stringContaining(text)] });

test.each<[string, string, object]>([
  ...["0", "00", "0s", "0m", "0h", "-0s", "+0", "0h0m", "0.1ns"].map((text): [string, string, object] => [
    RETENTION,
    text,
    { keepHistory: undefined },
  ]),
  [RETENTION, "-1h", { keepHistory: undefined, ...warned("negative") }],
  [RETENTION, "010", { keepHistory: { ms: 36_000_000 } }],
  [RETENTION, "+.5h", { keepHistory: { ms: 1_800_000 } }],
  [RETENTION, "1.h1m1ms1000µs1000μs", { keepHistory: { ms: 3_660_003 } }],
  [RETENTION, "87600h", { keepHistory: { ms: 315_360_000_000 } }],
  ["quota-backend-bytes", "0", { quotaBackendBytes: undefined }],
  ["quota-backend-bytes", "-1", { quotaBackendBytes: undefined }],
  ["quota-backend-bytes", "8e9", { quotaBackendBytes: 8e9 }],
  ["quota-backend-bytes", "9223372036854775807", { quotaBackendBytes: Number.MAX_SAFE_INTEGER }],
  ["snapshot-count", "0", { snapshotEvery: undefined }],
  ["snapshot-count", "1_000", { snapshotEvery: 1_000 }],
  ["max-txn-ops", "0", { maxTxnOps: 0 }],
  ["max-txn-ops", "0x1_0", { maxTxnOps: 16 }],
  ["max-txn-ops", "010", { maxTxnOps: 8 }],
  ["max-request-bytes", "104857600", { maxRequestBytes: 63 << 20, ...warned("lowered") }],
  ["max-concurrent-streams", "0", { maxStreams: Number.POSITIVE_INFINITY }],
  [INTERVAL, "0", { watchProgressNotifyMs: undefined }],
  [INTERVAL, "-5s", { watchProgressNotifyMs: undefined }],
  [`experimental-${INTERVAL}`, "1ms", { watchProgressNotifyMs: 100, ...warned("raised") }],
  ["auth-token-ttl", "5", { tokenIdleMs: 5_000 }],
  ["auth-token", "jwt,pub-key=a,priv-key=b,ttl=10s", { tokenLifetimeMs: 10_000, ...warned("not JWTs") }],
  ["auth-token", "jwt,pub-key=a", { tokenLifetimeMs: 0, ...warned("no token is valid") }],
  ["enable-grpc-gateway", "false", { "enable-grpc-gateway": false }],
  ["tls-min-version", "TLS1.3", { "tls-min-version": "TLS1.3" }],
  ["proxy", "off", {}],
  ["peer-cert-allowed-hostname", "peer", {}],
  ["enable-pprof", "false", {}],
  ["enable-v2", "true", warned("only the v3 API")],
  ["auto-tls", "false", {}],
  ["initial-cluster", "a=http://127.0.0.1:2380,a=http://127.0.0.2:2380", {}],
  ["force-new-cluster", "true", {}],
  ["bcrypt-cost", "10", {}],
  ["feature-gates", "InitialCorruptCheck=true,LeaseCheckpoint=false", {}],
])("%s=%s means the same as a flag, a variable and a key", (name, text, expected) => {
  for (const source of sourcesOf(name, text)) expect(source()).toMatchObject({ warnings: [], ...expected });
});

test.each([
  ["proxy", "on", /is "on", which is not supported: this server would store keys/],
  ["listen-client-http-urls", "http://127.0.0.1:2382", /gRPC and HTTP share a port/],
  ["enable-grpc-gateway", "never", /expected true or false, got "never"/],
  [RETENTION, "-1", /expected a duration such as 10s, got "-1"/],
  [RETENTION, ".h", /expected a duration/],
  ["max-txn-ops", "-1", /expected a number from 0/],
  ["initial-cluster", "a=http://127.0.0.1:1,a=http://127.0.0.1:2,b=http://127.0.0.1:3", /may name only this member/],
  ["discovery", "http://127.0.0.1:1/token", /joins no other/],
  ["discovery-srv", "etcd.example", /joins no other/],
  ["discovery-endpoints", "http://127.0.0.1:1", /joins no other/],
  ["auto-tls", "true", /give --cert-file and --key-file/],
  ["bcrypt-cost", "11", /a cost of 10/],
  ["experimental-enable-lease-checkpoint", "true", /no checkpoints of leases/],
  ["feature-gates", "InitialCorruptCheck=true,LeaseCheckpoint=true", /no checkpoints of leases/],
  ["auth-token", "jtw,ttl=1s", /expected simple or jwt, got "jtw"/],
  ["auth-token", "jwt,priv-key=a,ttl=10", /expected a duration such as 10s, got "10"/],
  ["auth-token-ttl", "soon", /expected a number of seconds, got "soon"/],
])("%s=%s is refused as a flag, a variable and a key", (name, text, message) => {
  for (const source of sourcesOf(name, text)) expect(source).toThrow(message);
});

test.each([
  ["1000", { revisions: 1_000 }],
  ["1h", { revisions: 36e11 }],
  ["0s", undefined],
  ["", undefined],
])("a retention of %j in the mode revision keeps %j", (text, kept) => {
  expect(read(["--auto-compaction-mode=revision", `--${RETENTION}=${text}`]).keepHistory).toEqual(kept);
});

test("the command line has Go's syntax, and its last value counts", () => {
  const args = ["-unsafe-no-fsync", "--unsafe-no-fsync=false", "--quota-backend-bytes", "-1", "--cert-file=", "-vv"];
  const values = read([...args, "--proxy=off"], { ETCD_UNSAFE_NO_FSYNC: "true", ETCD_PROXY: "on" });
  expect(values).toMatchObject({ "unsafe-no-fsync": false, "quota-backend-bytes": "-1", ...warned("--vv") });
  expect(values).not.toHaveProperty("cert-file");
  expect(() => read(["--data-dir", "--repair"])).toThrow("--data-dir needs a value");
  expect(() => read(["--data-dir"])).toThrow("--data-dir needs a value");
  expect(() => read(["serve"])).toThrow("unknown option 'serve'");
  expect(() => read(["--password=secret"])).toThrow(/^unknown option '--password'$/);
  expect(read(["--config-file=missing.yml", "--config-file=", "--name", "a", "--"]).name).toBe("a");
});

test("a path may begin with ~, or be a URL", () => {
  const path = join(homedir(), "keys");
  for (const source of sourcesOf("data-dir", "~/keys")) expect(resolve(source()["data-dir"] ?? "")).toBe(path);
  for (const source of sourcesOf("data-dir", pathToFileURL(path).href)) expect(source()["data-dir"]).toBe(path);
  expect(read(["--cert-file", pathToFileURL(path).href])["cert-file"]).toBe(path);
});

test.each([
  ["--initial-cluster=a=http://127.0.0.1:2380", "--name=a", "--name=b"],
  ["--name=b", "--initial-cluster=default=http://localhost:2380", "--initial-cluster=default=http://127.0.0.1:1"],
  ["--force-new-cluster", "--peers=1", "--peers=3"],
  ["--force-new-cluster", "--directories=a", "--directories=a,b,c"],
  ["--auto-tls", "--cert-file=server.pem", "--cert-file="],
])("%s is accepted with %s, and refused with %s", (flag, harmless, other) => {
  expect(read([flag, harmless]).warnings).toEqual([]);
  expect(() => read([flag, other])).toThrow("which is not supported");
});

test.each([
  ["peers", "3"],
  ["directories", "a,b,c"],
])("%s=%s is refused as a variable and a key, where it would be ignored", (name, text) => {
  for (const source of sourcesOf(name, text).slice(1)) expect(source).toThrow("give it as a flag on the command line");
});

test("an empty type of token turns tokens off", () => {
  expect(read(["--auth-token="]).tokenLifetimeMs).toBe(0);
  expect(sourcesOf("auth-token", '""')[2]?.().tokenLifetimeMs).toBe(0);
});

test("an unknown variable gets a warning without its value", () => {
  const { warnings } = read([], { ETCD_PASSWORD: "secret", ETCD_VERSION: "3.5", ETCD_DEBUG: "yes", ETCDCTL_API: "3" });
  expect(warnings).toEqual(["ETCD_PASSWORD is not a variable of etcd, and is ignored"]);
});

test("the help names every flag, and has the whole description of each honoured one", () => {
  const text = etcdHelp();
  expect(text.match(/(?<=--)[a-z0-9.-]+/g)).toEqual(expect.arrayContaining([...FLAGS.keys()]));
  for (const { help } of Object.values(HONOURED)) expect(text.replace(/\s+/g, " ")).toContain(help);
});
