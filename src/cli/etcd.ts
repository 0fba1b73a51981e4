import { readFileSync } from "node:fs";
import { type KeptHistory, startEtcd } from "../etcd/index.ts";
import { ETCD_VERSION } from "../etcd/services/cluster.ts";
import { flagsWithoutEffect, parseFlags } from "./etcd-flags.ts";
import { listenForInterrupt } from "./interrupt.ts";
import { parseInteger, UsageError } from "./usage.ts";

/** Names, with commas, in lines that fit into a terminal. */
function wrapped(names: readonly string[]): string {
  const lines = [""];
  for (const name of names) {
    const last = lines.at(-1) ?? "";
    if (last.length + name.length > 115) lines.push(`  ${name}`);
    else lines[lines.length - 1] = last === "" ? `  ${name}` : `${last}, ${name}`;
  }
  return lines.join(",\n");
}

const HELP = `flotilla etcd: serves etcd's v3 API on this machine

Any client of etcd can use it. The keys are in --data-dir, and are there again after a restart.

Options, which are etcd's flags:
  --listen-client-urls <urls>    where to listen; several have the same port (default: http://localhost:2379)
  --advertise-client-urls <url>  the URL that clients are told when they ask for the members (default: the same)
  --name <name>                  the name of the member (default: default)
  --data-dir <directory>         where the keys are (default: <name>.etcd)
  --max-request-bytes <n>        the longest request that writes (default: 1572864)
  --max-txn-ops <n>              the most operations of a transaction (default: 128)
  --max-concurrent-streams <n>   the most calls at a time of one connection (default: 10000)
  --quota-backend-bytes <n>      the size at which nothing more can be put; 0 for none (default: 0)
  --snapshot-count <n>           the most log entries between two snapshots (default: 100000)
  --auto-compaction-retention <n>, --auto-compaction-mode <periodic|revision>
                                 how much history is kept: so many hours, a duration such as 30m, or so many revisions
                                 (default: 0, which is all, and periodic)
  --experimental-watch-progress-notify-interval <duration>
                                 how often watchers are told that nothing has changed (default: 10m)
  --cert-file <file>, --key-file <file>
                                 the certificate and key for TLS, for a URL that begins with https
  --cipher-suites <names>        which ciphers TLS may use
  --client-cert-auth, --trusted-ca-file <file>, --client-crl-file <file>
                                 clients need a certificate that one of these has signed and that is not revoked
  --unsafe-no-fsync              what was put last may be lost when the machine fails
  --version                      tells which version of etcd's API this is
  --help                         this text

  --peers <n>                    not etcd's: the number of members, each at the port behind that of the one before (default: 1)

A flag may be in the environment: --data-dir as ETCD_DATA_DIR.

These flags of etcd are accepted, and have no effect here:
${wrapped(flagsWithoutEffect)}

Exit codes: 0 it was ended by SIGINT or SIGTERM, 1 it could not start, 2 wrong usage.
`;

/** The subcommand `etcd`. @returns the exit code. @throws UsageError; what `startEtcd` throws. */
export async function etcd(args: string[]): Promise<number> {
  const values = parseFlags(args, process.env);
  if (values.help) {
    process.stdout.write(HELP);
    return 0;
  }
  if (values.version) {
    process.stdout.write(`etcd Version: ${ETCD_VERSION}\n`);
    return 0;
  }
  const { name, "data-dir": directory = `${name}.etcd`, "advertise-client-urls": advertised } = values;
  const { protocol, hosts, port } = parseUrls(values["listen-client-urls"]);
  const read = (file: string | undefined) => (file === undefined ? undefined : readFileSync(file));
  const tls = {
    cert: read(values["cert-file"]),
    key: read(values["key-file"]),
    ca: read(values["trusted-ca-file"]),
    crl: values["client-crl-file"] && toPem(readFileSync(values["client-crl-file"])),
    requestCert: values["client-cert-auth"],
    ciphers: values["cipher-suites"] && opensslNames(values["cipher-suites"]),
  };
  if ((protocol === "https:") !== (tls.cert !== undefined && tls.key !== undefined)) {
    throw new UsageError("--cert-file and --key-file belong to a URL that begins with https");
  }
  const number = (
    option: "max-request-bytes" | "max-txn-ops" | "max-concurrent-streams" | "quota-backend-bytes" | "snapshot-count",
    max: number,
  ) => {
    const given = values[option];
    return given === undefined ? undefined : parseInteger(option, given, 0, max);
  };
  const peers = parseInteger("peers", values.peers, 1, 64);
  const interval = values["experimental-watch-progress-notify-interval"];
  const interrupt = listenForInterrupt();
  const server = await startEtcd({
    peers: peers === 1 ? [name] : Array.from({ length: peers }, (_, at) => `${name}${at + 1}`),
    directory,
    durability: values["unsafe-no-fsync"] ? "process" : "disk",
    snapshotEvery: number("snapshot-count", Number.MAX_SAFE_INTEGER),
    host: hosts,
    port,
    tls: protocol === "https:" ? tls : undefined,
    advertise: advertised?.split(","),
    keepHistory: parseRetention(values["auto-compaction-mode"], values["auto-compaction-retention"]),
    limits: {
      maxRequestBytes: number("max-request-bytes", 63 << 20),
      maxTxnOps: number("max-txn-ops", Number.MAX_SAFE_INTEGER),
      maxStreams: number("max-concurrent-streams", 2 ** 32 - 1),
      quotaBackendBytes: number("quota-backend-bytes", Number.MAX_SAFE_INTEGER) || undefined,
      watchProgressNotifyMs:
        interval === undefined ? undefined : parseDuration("experimental-watch-progress-notify-interval", interval),
    },
  });
  process.stdout.write(`etcd's v3 API is served at ${server.hosts.join(", ")}, with the keys in ${directory}\n`);
  if (!interrupt.signal.aborted) {
    await new Promise((resolve) => interrupt.signal.addEventListener("abort", resolve, { once: true }));
  }
  await server.stop();
  interrupt.release();
  return 0;
}

/** @param given URLs with commas between them. */
function parseUrls(given: string): { readonly protocol: string; readonly hosts: string[]; readonly port: number } {
  const urls = given.split(",").map((url) => (URL.canParse(url) ? new URL(url) : undefined));
  const [first] = urls;
  for (const url of urls) {
    if (url === undefined || !/^https?:$/.test(url.protocol) || url.port === "") {
      throw new UsageError(`--listen-client-urls: expected a URL such as http://127.0.0.1:2379, got "${given}"`);
    }
    if (url.protocol !== first?.protocol || url.port !== first.port) {
      throw new UsageError(`--listen-client-urls: all URLs must have the same port, and TLS or not, got "${given}"`);
    }
  }
  // An address of IPv6 stands in brackets there.
  const hosts = urls.map((url) => url?.hostname.replace(/^\[|\]$/g, "") ?? "");
  return { protocol: first?.protocol ?? "", hosts, port: Number(first?.port) };
}

/** A list of revoked certificates as text, which is all that Node reads. */
function toPem(list: Buffer): string {
  // In binary form it begins with the mark of a sequence.
  if (list[0] !== 0x30) return list.toString();
  const lines = list.toString("base64").match(/.{1,64}/g) ?? [];
  return ["-----BEGIN X509 CRL-----", ...lines, "-----END X509 CRL-----", ""].join("\n");
}

/** The names that OpenSSL has for ciphers, with colons between them. @param given the standard names, with commas. */
function opensslNames(given: string): string {
  const nameOf = (name: string) =>
    /_WITH_/.test(name)
      ? name
          .replace(/^TLS_(?:RSA_WITH_)?|_CBC/g, "")
          .replace("_WITH_", "-")
          .replace(/AES_(\d+)/, "AES$1")
          .replace(/(?<=POLY1305)_SHA256$/, "")
          .replaceAll("_", "-")
      : name;
  return given.split(",").map(nameOf).join(":");
}

const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };

function parseRetention(mode: string, given: string): KeptHistory | undefined {
  if (mode !== "periodic" && mode !== "revision") {
    throw new UsageError(`--auto-compaction-mode: expected periodic or revision, got "${mode}"`);
  }
  if (given === "0") return undefined;
  const option = "auto-compaction-retention";
  if (mode === "revision") return { revisions: parseInteger(option, given, 1, Number.MAX_SAFE_INTEGER) };
  return { ms: parseDuration(option, /^\d+$/.test(given) ? `${given}h` : given) };
}

/** A duration as Go writes it, such as 1m30s. @returns milliseconds. */
function parseDuration(option: string, given: string): number {
  const parts = [...given.matchAll(/(\d+(?:\.\d+)?)(ms|s|m|h)/g)];
  if (parts.length === 0 || parts.map(([part]) => part).join("") !== given) {
    throw new UsageError(`--${option}: expected a duration such as 10s, got "${given}"`);
  }
  return parts.reduce((sum, [, number, unit = "s"]) => sum + Number(number) * (UNITS_MS[unit] ?? 0), 0);
}
