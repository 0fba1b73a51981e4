import { NEW_COST } from "../../services/etcd/auth/bcrypt.ts";
import { goBoolean, goInteger } from "./go-syntax.ts";

/*
 * Every flag of etcd 3.4, 3.5 and 3.6, and what becomes of it. The command line, the ETCD_* variables, the
 * configuration file and the help text all use this table. A flag that promises security, members, durability or a limit
 * is honoured or refused, never ignored.
 */

/** The text that another flag was given, if any. */
export type OtherFlags = (name: string) => string | undefined;

/** An entry of the table. One with neither `help` nor `refusal` is harmless to ignore. */
export interface Flag {
  /** The placeholder of its value, such as `<file>`. A boolean flag has none. */
  readonly value?: string;
  /** Its value if it is not set. An empty value on the command line replaces a default, and is otherwise unset. */
  readonly default?: string;
  /** What it does, if it is honoured. */
  readonly help?: string;
  /** Why the start is refused, and what to do instead. */
  readonly refusal?: string;
  /** Why an ignored flag deserves a warning: whoever sets it expects something that does not happen. */
  readonly warning?: string;
  /** The values that are refused or warned about. Default: all but false. */
  readonly when?: RegExp | ((text: string, other: OtherFlags) => boolean);
  /** The values of an honoured flag that promise nothing, so that `--config-file` may override them. Default: none. */
  readonly harmless?: RegExp;
  /** Whether etcd has retired it, and accepts it with any value or none. */
  readonly isRetired?: boolean;
}

const ANY = /^/;

/** The flags of etcd that are honoured. */
export const HONOURED = {
  "listen-client-urls": {
    value: "<urls>",
    default: "http://localhost:2379",
    help: "where to listen; all URLs must have the same port",
    harmless: /^http:\/\/0\.0\.0\.0:\d+$/,
  },
  "advertise-client-urls": {
    value: "<url>",
    help: "the URL that the member list reports (default: the same)",
    harmless: ANY,
  },
  "listen-metrics-urls": {
    value: "<urls>",
    help: "further URLs, which serve only /metrics, /version, /health, /livez and /readyz",
    harmless: ANY,
  },
  "enable-grpc-gateway": { default: "true", help: "=false turns the JSON gateway off", harmless: /^true$/ },
  "host-whitelist": {
    value: "<names>",
    help: "the Host headers that plain HTTP may have, or * (default: on loopback, IP addresses, this machine's names and the advertised ones; otherwise *)",
    harmless: /^\*$/,
  },
  cors: {
    value: "<origins>",
    help: "the web pages that may use the JSON gateway, or * (default: none)",
    harmless: /^\*$/,
  },
  "config-file": {
    value: "<file>",
    help: "etcd's YAML file; etcd's other flags and the environment are then ignored, or refused if that is not harmless",
    harmless: ANY,
  },
  name: {
    value: "<name>",
    default: "default",
    help: "the name of a new member: letters, digits, _, - and .",
    harmless: ANY,
  },
  "initial-cluster-state": {
    value: "<state>",
    default: "new",
    help: "with existing, no new cluster is created",
    harmless: /^new$/,
  },
  "data-dir": { value: "<directory>", help: "where the keys are stored (default: <name>.etcd)" },
  "max-request-bytes": { value: "<n>", help: "the maximum size of a write request (default: 1572864)" },
  "max-txn-ops": { value: "<n>", help: "the maximum number of operations in a transaction (default: 128)" },
  "max-concurrent-streams": {
    value: "<n>",
    help: "the maximum number of concurrent calls per connection; 0 for no limit (default: 10000)",
  },
  "quota-backend-bytes": { value: "<n>", help: "the size above which puts are rejected; 0 for no limit (default: 0)" },
  "snapshot-count": {
    value: "<n>",
    help: "the maximum number of log entries between snapshots (default: 100000)",
    harmless: ANY,
  },
  "auto-compaction-retention": {
    value: "<n>",
    help: "how much history is kept: a number of hours or revisions, or a duration such as 30m (default: 0, which is all)",
  },
  "auto-compaction-mode": { value: "<mode>", help: "periodic or revision (default: periodic)" },
  "watch-progress-notify-interval": {
    value: "<duration>",
    help: "how often idle watchers get a progress notification; at least 100ms (default: 10m)",
    harmless: ANY,
  },
  "experimental-watch-progress-notify-interval": {
    value: "<duration>",
    help: "the same, in etcd 3.4 and 3.5",
    harmless: ANY,
  },
  "auth-token": {
    value: "<type>",
    default: "simple",
    help: "with jwt, tokens expire after its option ttl even if in use; if empty, no token is valid",
    harmless: /^simple$/,
  },
  "auth-token-ttl": { value: "<seconds>", help: "how long an unused simple token stays valid (default: 300)" },
  "cert-file": {
    value: "<file>",
    help: "the certificate for a URL that begins with https; it and its key are read again when they change",
  },
  "key-file": { value: "<file>", help: "the key of that certificate" },
  "trusted-ca-file": { value: "<file>", help: "clients need a certificate signed by one of these CAs" },
  "client-cert-auth": { help: "clients need a certificate, whose common name is their user name", harmless: /^false$/ },
  "client-crl-file": { value: "<file>", help: "the list of revoked client certificates, read again when it changes" },
  "client-cert-allowed-hostname": { value: "<names>", help: "a client's certificate must be valid for one of these" },
  "client-cert-allowed-cn": {
    value: "<names>",
    help: "a client's certificate must have one of these common names; etcd has this only in its file, as allowed-cn",
  },
  "cipher-suites": { value: "<names>", help: "which ciphers TLS may use" },
  "tls-min-version": { value: "<version>", help: "TLS1.2 or TLS1.3 (default: TLS1.2)", harmless: /^TLSv?1\.2$/i },
  "tls-max-version": { value: "<version>", help: "TLS1.2 or TLS1.3 (default: TLS1.3)", harmless: /^TLSv?1\.3$/i },
  "unsafe-no-fsync": { help: "the latest writes may be lost if the machine fails", harmless: /^true$/ },
} as const satisfies Record<string, Flag>;

/** The flags that are read only from the command line. Container images set ETCD_VERSION for another purpose. */
export const COMMAND_LINE_ONLY = {
  version: { help: "prints the version of etcd's API that is served" },
  help: { help: "this text" },
  peers: { value: "<n>", default: "1", help: "not etcd's: the number of members, on consecutive ports" },
  verify: {
    value: "<full|ends|false>",
    help: "not etcd's: how much of the stores is checked for damage at the start (default: all, but in the background for large stores)",
  },
  directories: {
    value: "<paths>",
    help: "not etcd's: existing directories on several disks, with commas between them, instead of --data-dir and --peers; a new cluster has one member in each",
  },
  repair: {
    help: "not etcd's: also checks the stores hourly; with --repair=false, a member whose store is lost or damaged is not replaced",
  },
} as const satisfies Record<string, Flag>;

const TEXT = { value: "<value>" };
const BOOLEAN = {};
const OWN_CLUSTER =
  "this process is a cluster of its own, and joins no other. Run one process without it, with --peers for several members, or run etcd itself";
const NO_CHECKPOINTS =
  "there are no checkpoints of leases: a new leader or a restart gives each its full TTL. Leave them off";
const NO_V2 = "only the v3 API is served";

/** The same entry for each of the names, which are separated by white space. */
function each(flag: Flag, names: string): Record<string, Flag> {
  return Object.fromEntries((names.match(/\S+/g) ?? []).map((name) => [name, flag]));
}

/** Like {@link each}, for flags that also have a name with the prefix `experimental-`. */
function graduated(flag: Flag, names: string): Record<string, Flag> {
  return each(flag, names.replace(/\S+/g, "$& experimental-$&"));
}

/** Whether a value of `--initial-cluster` has a member that is not this one. A member may have several URLs. */
function namesOthers(cluster: string, other: OtherFlags): boolean {
  // etcd puts --name into its default.
  if (cluster === "default=http://localhost:2380") return false;
  const names = cluster.split(",").flatMap((member) => member.trim().split("=")[0] || []);
  const own = other("name") || names[0];
  return names.some((name) => name !== own);
}

function hasSeveralMembers(other: OtherFlags): boolean {
  return Number(other("peers") ?? 1) > 1 || other("directories")?.includes(",") === true;
}

/** All flags, by name. */
export const FLAGS: ReadonlyMap<string, Flag> = new Map(
  Object.entries<Flag>({
    ...HONOURED,
    ...COMMAND_LINE_ONLY,

    // Ignoring these would admit clients that etcd refuses.
    "listen-client-http-urls": {
      ...TEXT,
      refusal:
        "gRPC and HTTP share a port. Leave it out; --enable-grpc-gateway=false turns JSON off, and --listen-metrics-urls gives health checks a port",
    },
    proxy: {
      ...TEXT,
      when: /^(?:on|readonly)$/i,
      refusal: "this server would store keys itself, and not forward requests. Leave it out, or run a proxy of etcd",
    },

    "auto-tls": {
      // As in etcd, a given certificate comes first.
      when: (text, other) => goBoolean(text) === true && !other("cert-file"),
      refusal: "no certificate is generated. For https, give --cert-file and --key-file; for http, leave it out",
    },
    "bcrypt-cost": {
      ...TEXT,
      when: (text) => (goInteger(text) ?? 0) > NEW_COST,
      refusal: `passwords are hashed with a cost of ${NEW_COST}, and no higher one. Leave it out`,
    },

    // Ignoring these would let each member serve a store of its own, or keep members that should be gone.
    "initial-cluster": { ...TEXT, when: namesOthers, refusal: `it may name only this member, since ${OWN_CLUSTER}` },
    ...each({ ...TEXT, refusal: OWN_CLUSTER }, "discovery discovery-srv discovery-endpoints discovery-token"),
    "force-new-cluster": {
      when: (text, other) => goBoolean(text) === true && hasSeveralMembers(other),
      refusal:
        "several members are not reduced to one. Leave it out, and use etcdctl member remove, or flotilla restore with a backup",
    },

    // Ignoring these would let a lease outlast the time that etcd gives it.
    ...each(
      { refusal: NO_CHECKPOINTS },
      "experimental-enable-lease-checkpoint experimental-enable-lease-checkpoint-persist",
    ),
    "feature-gates": { ...TEXT, when: /\bLeaseCheckpoint(?:Persist)?\s*=\s*(?:1|t|true)\b/i, refusal: NO_CHECKPOINTS },

    "wal-dir": { ...TEXT, warning: "the log is stored with the keys" },
    "enable-v2": { warning: NO_V2 },
    "experimental-enable-v2v3": { ...TEXT, warning: NO_V2 },
    "enable-pprof": { warning: "there are no profiles of Go" },
    ...graduated({ warning: "no traces are exported" }, "enable-distributed-tracing"),
    ...each(
      { isRetired: true, warning: "etcd ignores it too" },
      `cluster-active-size cluster-remove-delay cluster-sync-interval config force max-result-buffer max-retry-attempts
       peer-heartbeat-interval peer-election-timeout retry-interval snapshot v vv test.coverprofile test.outputdir`,
    ),

    // Peers: all members run in one process, and there is no peer port.
    ...each(
      TEXT,
      `listen-peer-urls initial-advertise-peer-urls initial-cluster-token heartbeat-interval
       election-timeout raft-read-timeout raft-write-timeout peer-cert-file peer-key-file peer-client-cert-file
       peer-client-key-file peer-trusted-ca-file peer-crl-file peer-cert-allowed-cn peer-cert-allowed-hostname
       experimental-wait-cluster-ready-timeout discovery-fallback discovery-proxy discovery-srv-name
       discovery-dial-timeout discovery-request-timeout discovery-keepalive-time discovery-keepalive-timeout
       discovery-cert discovery-key discovery-cacert discovery-user discovery-password`,
    ),
    ...each(
      BOOLEAN,
      `initial-election-tick-advance strict-reconfig-check pre-vote peer-client-cert-auth peer-auto-tls
       discovery-insecure-transport discovery-insecure-skip-tls-verify next-cluster-version-compatible
       experimental-set-member-localaddr`,
    ),
    ...graduated(TEXT, "max-learners snapshot-catchup-entries downgrade-check-time"),
    ...graduated(BOOLEAN, "peer-skip-client-san-verification"),

    // etcd's own storage, and its checks.
    ...each(TEXT, "max-snapshots max-wals backend-batch-interval backend-batch-limit"),
    ...graduated(
      TEXT,
      `backend-bbolt-freelist-type bootstrap-defrag-threshold-megabytes compaction-batch-limit
       compaction-sleep-interval corrupt-check-time compact-hash-check-time`,
    ),
    ...graduated(BOOLEAN, "memory-mlock"),
    ...each(
      BOOLEAN,
      `experimental-initial-corrupt-check experimental-compact-hash-check-enabled
       experimental-txn-mode-write-with-shared-buffer experimental-stop-grpc-service-on-defrag`,
    ),

    // etcd's own logs, metrics and traces.
    ...each(
      TEXT,
      "logger log-level log-format log-output log-outputs log-package-levels log-rotation-config-json metrics",
    ),
    ...each(BOOLEAN, "debug enable-log-rotation"),
    ...graduated(
      TEXT,
      `warning-apply-duration warning-unary-request-duration distributed-tracing-address
       distributed-tracing-service-name distributed-tracing-instance-id distributed-tracing-sampling-rate`,
    ),

    // Tuning of connections, and the details of features that are absent.
    ...each(BOOLEAN, "socket-reuse-port socket-reuse-address"),
    ...each(
      TEXT,
      `grpc-keepalive-min-time grpc-keepalive-interval grpc-keepalive-timeout client-cert-file
       client-key-file self-signed-cert-validity v2-deprecation proxy-failure-wait proxy-refresh-interval
       proxy-dial-timeout proxy-write-timeout proxy-read-timeout`,
    ),
  }),
);
