import { setTimeout as sleep } from "node:timers/promises";
import { type ConnectionOptions, connect } from "node:tls";
import { call, eventually } from "./calls.ts";
import type { Server, Settings } from "./server.ts";

/** Settings that both servers get, and what a client then observes. */
export interface Row extends Settings {
  readonly name: string;
  /** Runs if the server starts. Default: a put. */
  readonly observe?: (server: Server) => Promise<unknown>;
  /** What `observe` returns with etcd, or {@link NO_START}. */
  readonly expected: unknown;
  /** What it returns with flotilla, if that differs. Each difference is listed in docs/etcd/server.md. */
  readonly flotilla?: unknown;
}

export const NO_START = "the start is refused";

const key = Buffer.from("key");
const COMPACTED = "etcdserver: mvcc: required revision has been compacted";
const TOO_MANY = "etcdserver: too many operations in txn request";

/** @param client whose certificate the client has; "anonymous" has none. */
export async function put(server: Server, client = "anonymous", more: ConnectionOptions = {}): Promise<string> {
  const own = client === "anonymous" ? {} : { cert: server.read(`${client}.pem`), key: server.read(`${client}.key`) };
  return (await call(server.url, "KV/Put", { key }, { tls: { ca: server.read("ca.pem"), ...own, ...more } })).outcome;
}

/** The clients that can write. */
async function admitted(server: Server): Promise<string[]> {
  const clients = ["alice", "bob", "stranger", "anonymous"];
  const outcomes = await Promise.all(clients.map((client) => put(server, client)));
  return clients.filter((_, at) => outcomes[at] === "ok");
}

/** The common name in the server's certificate, or "closed" if the handshake fails. */
function presented(server: Server): Promise<unknown> {
  return new Promise((resolve) => {
    const address = { host: "127.0.0.1", port: Number(new URL(server.url).port) };
    const socket = connect({ ...address, ca: server.read("ca.pem") }, () => {
      resolve(socket.getPeerCertificate().subject.CN);
      socket.destroy();
    }).on("error", () => resolve("closed"));
  });
}

/** Overwrites a key. @returns a function that reads its first revision. */
async function overwrite(server: Server): Promise<() => Promise<string>> {
  const { reply } = await call(server.url, "KV/Put", { key });
  for (let count = 0; count < 3; count++) await put(server);
  return async () => (await call(server.url, "KV/Range", { key, revision: reply.header.revision })).outcome;
}

/** Reads an old revision, after long enough for a timer that has overflowed to compact it. */
async function oldRevision(server: Server): Promise<string> {
  const read = await overwrite(server);
  await sleep(2_000);
  return read();
}

/** The outcomes of transactions with no, one and two operations. */
function transactions({ url }: Server): Promise<string[]> {
  const outcomeOf = async (length: number) =>
    (await call(url, "KV/Txn", { success: Array.from({ length }, () => ({ request_range: { key } })) })).outcome;
  return Promise.all([0, 1, 2].map(outcomeOf));
}

const TLS = "--cert-file=server.pem --key-file=server.key";
const TRUSTING = `${TLS} --trusted-ca-file=ca.pem`;

const CERTIFICATES: readonly Row[] = [
  {
    name: "a certificate alone admits everyone",
    flags: TLS,
    observe: admitted,
    expected: ["alice", "bob", "stranger", "anonymous"],
  },
  { name: "--trusted-ca-file alone", flags: TRUSTING, observe: admitted, expected: ["alice", "bob"] },
  {
    name: "ETCD_TRUSTED_CA_FILE, although ETCD_CLIENT_CERT_AUTH is false",
    flags: TLS,
    variables: { ETCD_TRUSTED_CA_FILE: "ca.pem", ETCD_CLIENT_CERT_AUTH: "false" },
    observe: admitted,
    expected: ["alice", "bob"],
  },
  {
    name: "trusted-ca-file in the file",
    file: [
      "client-transport-security:",
      "  cert-file: server.pem",
      "  key-file: server.key",
      "  trusted-ca-file: ca.pem",
    ],
    observe: admitted,
    expected: ["alice", "bob"],
  },
  {
    name: "--client-cert-auth without a CA",
    flags: `${TLS} --client-cert-auth`,
    observe: admitted,
    expected: [],
    flotilla: NO_START,
  },
  {
    name: "ETCD_CLIENT_CERT_ALLOWED_HOSTNAME",
    flags: `${TRUSTING} --client-cert-auth`,
    variables: { ETCD_CLIENT_CERT_ALLOWED_HOSTNAME: "bob.test" },
    observe: admitted,
    expected: ["bob"],
  },
  {
    name: "a revoked certificate, and a new revocation list",
    flags: `${TRUSTING} --client-cert-auth --client-crl-file=bob.crl`,
    async observe(server) {
      const before = await admitted(server);
      server.write("bob.crl", server.read("alice.crl"));
      return { before, after: await eventually(["bob"], () => admitted(server)) };
    },
    expected: { before: ["alice"], after: ["bob"] },
  },
  {
    name: "a renewed certificate",
    flags: TLS,
    async observe(server) {
      const before = await presented(server);
      server.write("server.pem", server.read("renewed.pem"));
      server.write("server.key", server.read("renewed.key"));
      return { before, after: await eventually("renewed", () => presented(server)), put: await put(server) };
    },
    expected: { before: "server", after: "renewed", put: "ok" },
  },
  {
    name: "a half-written certificate",
    flags: TLS,
    async observe(server) {
      const before = await presented(server);
      server.write("server.pem", server.read("renewed.pem").subarray(0, 200));
      await sleep(2_000);
      return { before, after: await presented(server) };
    },
    expected: { before: "server", after: "closed" },
    flotilla: { before: "server", after: "server" },
  },
  {
    name: "--cipher-suites",
    flags: `${TLS} --cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256`,
    async observe(server) {
      const using = (ciphers: string) => put(server, "alice", { ciphers, maxVersion: "TLSv1.2" });
      return {
        listed: await using("ECDHE-ECDSA-AES128-GCM-SHA256"),
        other: await using("ECDHE-ECDSA-AES256-GCM-SHA384"),
      };
    },
    expected: { listed: "ok", other: "closed" },
  },
  { name: "a CA file that is missing", flags: `${TLS} --trusted-ca-file=missing.pem`, expected: NO_START },
  { name: "the key of another certificate", flags: "--cert-file=server.pem --key-file=bob.key", expected: NO_START },
];

const RETENTION: readonly Row[] = [
  { name: "a retention of 0s", flags: "--auto-compaction-retention=0s", observe: oldRevision, expected: "ok" },
  {
    name: "a retention of ten years, as a variable",
    variables: { ETCD_AUTO_COMPACTION_RETENTION: "87600h" },
    observe: oldRevision,
    expected: "ok",
  },
  {
    name: "a retention of 0m, in the file",
    file: ["auto-compaction-mode: periodic", "auto-compaction-retention: 0m"],
    observe: oldRevision,
    expected: "ok",
  },
  {
    name: "a retention of half a second",
    flags: "--auto-compaction-retention=.5s",
    observe: async (server) => eventually(COMPACTED, await overwrite(server)),
    expected: COMPACTED,
  },
  { name: "a retention in days", flags: "--auto-compaction-retention=1d", expected: NO_START },
];

const SIZES: readonly Row[] = [
  {
    name: "sizes of zero",
    flags: "--quota-backend-bytes=0 --snapshot-count=0 --max-concurrent-streams=0 --max-txn-ops=0",
    observe: async (server) => [await put(server), await transactions(server)],
    expected: ["ok", ["ok", TOO_MANY, TOO_MANY]],
  },
  { name: "a negative quota", flags: "--quota-backend-bytes -1", expected: "ok" },
  {
    name: "a quota of one byte",
    flags: "--quota-backend-bytes=1",
    expected: "etcdserver: mvcc: database space exceeded",
  },
  { name: "a negative count", flags: "--max-txn-ops=-1", expected: NO_START },
  { name: "a size with a unit, as a variable", variables: { ETCD_QUOTA_BACKEND_BYTES: "8GB" }, expected: NO_START },
  { name: "a hexadecimal count", flags: "--max-txn-ops=0x1", observe: transactions, expected: ["ok", "ok", TOO_MANY] },
];

const SOURCES: readonly Row[] = [
  { name: "an unknown flag", flags: "--no-such-flag", expected: NO_START },
  {
    name: "an unknown variable",
    variables: { ETCD_NO_SUCH_FLAG: "1" },
    observe: async (server) => ({ put: await put(server), isNamed: server.output.includes("ETCD_NO_SUCH_FLAG") }),
    expected: { put: "ok", isNamed: true },
  },
  {
    name: "limits beside a file",
    flags: "--max-txn-ops=2",
    variables: { ETCD_QUOTA_BACKEND_BYTES: "1" },
    file: ["max-txn-ops: 1", "no-such-setting: 1"],
    observe: async (server) => [await put(server), await transactions(server)],
    expected: ["ok", ["ok", "ok", TOO_MANY]],
    flotilla: NO_START,
  },
  {
    name: "a file overrides harmless flags and variables",
    flags: "--name=other",
    variables: { ETCD_SNAPSHOT_COUNT: "5" },
    file: ["max-txn-ops: 1", "no-such-setting: 1"],
    observe: transactions,
    expected: ["ok", "ok", TOO_MANY],
  },
  {
    name: "a flag and its variable",
    flags: "--max-txn-ops=1",
    variables: { ETCD_MAX_TXN_OPS: "2" },
    observe: transactions,
    expected: NO_START,
    flotilla: ["ok", "ok", TOO_MANY],
  },
];

export const SETTINGS: readonly Row[] = [
  ...CERTIFICATES.map((row) => ({ ...row, isTls: true })),
  ...RETENTION,
  ...SIZES,
  ...SOURCES,
];
