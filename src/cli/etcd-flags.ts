import { readConfigFile } from "./etcd-config.ts";
import { parseOptions, UsageError } from "./usage.ts";

const text = { type: "string" } as const;
const yes = { type: "boolean", default: false } as const;

/** flotilla's own flags, and the flags of etcd that have an effect. */
const FLAGS = {
  "listen-client-urls": { type: "string", default: "http://localhost:2379" },
  "advertise-client-urls": text,
  "listen-metrics-urls": text,
  "host-whitelist": text,
  cors: text,
  "config-file": text,
  name: { type: "string", default: "default" },
  "data-dir": text,
  "max-request-bytes": text,
  "max-txn-ops": text,
  "max-concurrent-streams": text,
  "quota-backend-bytes": text,
  "snapshot-count": text,
  "unsafe-no-fsync": yes,
  "auto-compaction-mode": { type: "string", default: "periodic" },
  "auto-compaction-retention": { type: "string", default: "0" },
  "experimental-watch-progress-notify-interval": text,
  "watch-progress-notify-interval": text,
  "cert-file": text,
  "key-file": text,
  "client-cert-auth": yes,
  "trusted-ca-file": text,
  "client-crl-file": text,
  "cipher-suites": text,
  peers: { type: "string", default: "1" },
  verify: { type: "string" },
  directories: text,
  repair: yes,
  version: yes,
  help: yes,
} as const;

/** Flags for multi-process clusters, for etcd's own logging and files, and for behaviour that is fixed in flotilla. */
const WITHOUT_EFFECT = {
  "listen-peer-urls": text,
  "initial-advertise-peer-urls": text,
  "initial-cluster": text,
  "initial-cluster-state": text,
  "initial-cluster-token": text,
  "initial-election-tick-advance": yes,
  "force-new-cluster": yes,
  "strict-reconfig-check": yes,
  "pre-vote": yes,
  "heartbeat-interval": text,
  "election-timeout": text,
  "peer-cert-file": text,
  "peer-key-file": text,
  "peer-trusted-ca-file": text,
  "peer-client-cert-auth": yes,
  "peer-crl-file": text,
  "peer-cert-allowed-cn": text,
  "peer-auto-tls": yes,
  "max-snapshots": text,
  "max-wals": text,
  "wal-dir": text,
  "backend-batch-interval": text,
  "backend-batch-limit": text,
  "log-level": text,
  "log-output": text,
  "log-outputs": text,
  "log-package-levels": text,
  logger: text,
  debug: yes,
  metrics: text,
  "auth-token": text,
  "auth-token-ttl": text,
  "bcrypt-cost": text,
  "grpc-keepalive-min-time": text,
  "grpc-keepalive-interval": text,
  "grpc-keepalive-timeout": text,
  "enable-grpc-gateway": yes,
  "enable-v2": yes,
  "experimental-initial-corrupt-check": yes,
  "experimental-corrupt-check-time": text,
  "corrupt-check-time": text,
  "feature-gates": text,
  "log-format": text,
} as const;

const OPTIONS = { ...FLAGS, ...WITHOUT_EFFECT } as const;

/** Listed in the help text. */
export const flagsWithoutEffect = Object.keys(WITHOUT_EFFECT).map((name) => `--${name}`);

/**
 * The flags that are not read from the environment or a file. Container images set ETCD_VERSION for another purpose.
 */
const OWN = ["peers", "verify", "directories", "repair", "version", "help"];
const SETTINGS = Object.keys(OPTIONS).filter((name) => !OWN.includes(name));

/**
 * Parses the command line as etcd does. A missing flag is taken from the environment: `--data-dir` from
 * `ETCD_DATA_DIR`. With `--config-file` the file replaces both, except for flotilla's own flags.
 * @param warn called for each setting in the file that is ignored.
 * @throws UsageError for an unknown flag or an unusable file.
 */
export function parseFlags(args: readonly string[], environment: NodeJS.ProcessEnv, warn: (message: string) => void) {
  const flagNames = new Set(args.map((arg) => FLAG.exec(arg)?.[1]));
  const fromEnvironment = SETTINGS.flatMap((name) => {
    const value = environment[`ETCD_${name.toUpperCase().replaceAll("-", "_")}`];
    return value === undefined || value === "" || flagNames.has(name) ? [] : plainFlag(`--${name}=${value}`);
  });
  const values = parseOptions([...fromEnvironment, ...args.flatMap(plainFlag)], OPTIONS);
  const { "config-file": file, peers, verify, directories, repair, version, help } = values;
  if (!file || version || help) return values;
  return {
    ...parseOptions(flagsOfFile(file, warn), OPTIONS),
    peers,
    verify,
    ...(directories && { directories }),
    repair,
    "config-file": file,
  };
}

/** Ignores unknown keys, as etcd does, but warns unless their value is false. */
function flagsOfFile(file: string, warn: (message: string) => void): string[] {
  return [...readConfigFile(file)].flatMap(([name, value]) => {
    // etcd reads YAML 1.1, which has more words for true and false.
    const truth = value.replace(/^(?:y|yes|on)$/i, "true").replace(/^(?:n|no|off|false)$/i, "false");
    if (SETTINGS.includes(name)) {
      return plainFlag(`--${name}=${OPTIONS[name as keyof typeof OPTIONS].type === "boolean" ? truth : value}`);
    }
    if (truth !== "false") warn(`${file}: "${name}" is not supported, and is ignored`);
    return [];
  });
}

/** Matches a flag's name, and its value after `=`. */
const FLAG = /^--?([a-z][a-z0-9-]+)(?:=(.*))?$/s;

/** Normalizes Go's flag syntax, which accepts `-name` for `--name` and `--pre-vote=true` for `--pre-vote`. */
function plainFlag(arg: string): string[] {
  const [, name = "", value] = FLAG.exec(arg) ?? [];
  if (!Object.hasOwn(OPTIONS, name)) return [arg];
  const option = OPTIONS[name as keyof typeof OPTIONS];
  if (value === undefined) return [`--${name}`];
  if (option.type === "string") return [`--${name}=${value}`];
  if (/^(?:1|t|true)$/i.test(value)) return [`--${name}`];
  if (/^(?:0|f|false)$/i.test(value)) return [];
  throw new UsageError(`--${name}: expected true or false, got "${value}"`);
}
