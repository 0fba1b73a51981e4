import { hostname } from "node:os";
import * as v from "valibot";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { optionsObject } from "../../base/options/option-names.ts";
import { BOOLEAN, numberIn } from "../../base/options/option-types.ts";
import { parseStrictly } from "../../base/options/parse-strictly.ts";
import { optionsSchema } from "../../cluster/options/schema.ts";
import { pendingBytesOf, type SupervisorOptions } from "../../cluster/options/supervisor-options.ts";
import type { AnyOptions } from "../../machine/class-types.ts";
import type { EtcdCredentials, EtcdSettings } from "./settings.ts";

/** Where the state machine's log and snapshot are stored, and how to connect. */
export interface EtcdOptions {
  /** The members of the etcd cluster, such as `"https://etcd-1:2379"`. List all of them, since any may fail. The default port is 2379. */
  readonly hosts: string | readonly string[];
  /** For TLS. Default: none, unless the addresses begin with `https`; then the certificates that Node trusts are used. */
  readonly credentials?: EtcdCredentials | undefined;
  /** The etcd user, if auth is enabled. It needs permission to read and write all keys under the prefix. */
  readonly auth?: { readonly username: string; readonly password: string } | undefined;
  /**
   * The prefix of all of this state machine's keys, such as `"stock/"`. It must not be used for anything else: a host
   * refuses to start on a prefix with other keys. Hosts with the same prefix share the same state.
   */
  readonly prefix: string;
  /**
   * Whether to compact etcd's history, which otherwise grows with every command. The history is shared by all users of
   * the etcd cluster, so enable this only if this state machine is its only user. Otherwise run etcd with
   * `--auto-compaction-retention`. When enabled, hosts also defragment an etcd that has reached its quota, and disarm
   * its alarm. Requires the root role since etcd 3.5.28 and 3.6.9. Default false.
   */
  readonly compact?: boolean | undefined;
  /**
   * The value of etcd's `--quota-backend-bytes`. Near this limit, commands fail with `ERR_STORAGE_FULL` until space is
   * freed. It should be at least 3 times the size of the state, plus 64 MiB. Default 2 GiB, as in etcd.
   */
  readonly quotaBytes?: number | undefined;
}

/** The options of {@link Host.start}. */
export interface HostOptions<Options = AnyOptions>
  extends Pick<
    SupervisorOptions<Options>,
    "machine" | "restart" | "maxCommandBytes" | "maxPendingBytes" | "stuckMs" | "logger"
  > {
  readonly etcd: EtcdOptions;
  /** The name of this host in events and metrics. Default: the name of the machine. */
  readonly name?: string | undefined;
  /** "applied": emit an `applied` event for every applied command. Default false. */
  readonly trace?: "applied" | false | undefined;
  /**
   * Whether the start is refused, with `ERR_MACHINE_MODULE`, if it would replay commands that other code or other options
   * have accepted under the same `version`. Pass false for one start if those commands keep their meaning. The log
   * records that, so later starts of the same code need no option. With either value, a start that succeeds stops the
   * hosts that run other code. Default true.
   */
  readonly checkReplay?: boolean | undefined;
}

const { entries } = optionsSchema;

const EXPECTED_HOST = 'the address of a member, such as "https://etcd-1:2379"';

const address = v.pipe(
  v.string(EXPECTED_HOST),
  v.check((host) => memberOf(host) !== undefined, EXPECTED_HOST),
  v.transform((host) => memberOf(host) as Member),
);

const pem = v.optional(
  v.pipe(
    v.custom<Uint8Array>((value) => value instanceof Uint8Array, "the contents of a PEM file, as a Buffer"),
    // Copy into a dedicated buffer, which can be sent to a thread.
    v.transform((bytes) => new Uint8Array(bytes)),
  ),
);

const credentialsSchema = optionsObject(
  "etcd.credentials.",
  { rootCertificate: pem, privateKey: pem, certChain: pem },
  "an object with rootCertificate, privateKey and certChain",
);

const text = (expected: string) => v.pipe(v.string(expected), v.minLength(1, expected));

const authSchema = optionsObject(
  "etcd.auth.",
  { username: text("the name of a user"), password: v.string("the user's password") },
  "an object with username and password",
);

const etcdSchema = optionsObject(
  "etcd.",
  {
    hosts: v.pipe(
      v.unknown(),
      v.transform((hosts) => (typeof hosts === "string" ? [hosts] : hosts)),
      v.pipe(v.array(address, "the addresses of the members"), v.minLength(1, "the address of at least one member")),
    ),
    credentials: v.optional(credentialsSchema),
    auth: v.optional(authSchema),
    prefix: text('a prefix for all keys of this state machine, such as "stock/"'),
    compact: v.optional(BOOLEAN, false),
    quotaBytes: v.optional(numberIn("a number of bytes, at least 16 MiB", 16 << 20), 2 * 2 ** 30),
  },
  "hosts and prefix in an object",
);

/** An app that runs either in a directory or on etcd may pass these as undefined. */
const NO_DIRECTORY = v.optional(v.undefined("no value, since a host keeps all its data in etcd"));

const schema = optionsObject(
  "",
  {
    machine: entries.machine,
    restart: entries.restart,
    maxCommandBytes: entries.maxCommandBytes,
    maxPendingBytes: entries.maxPendingBytes,
    stuckMs: entries.stuckMs,
    logger: entries.logger,
    name: v.optional(text("a name"), () => hostname()),
    trace: v.optional(v.union([v.literal("applied"), v.literal(false)], '"applied" or false'), false),
    checkReplay: v.optional(BOOLEAN, true),
    etcd: etcdSchema,
    directory: NO_DIRECTORY,
    directories: NO_DIRECTORY,
  },
  "an object with the option etcd",
);

/**
 * Checks the options, and fills in the defaults.
 * @throws RaftError `ERR_INVALID_OPTION`
 */
export function parseHostOptions(options: unknown) {
  const parsed = parseStrictly(schema, options);
  const { machine, trace, checkReplay, etcd, directory: _one, directories: _many, ...rest } = parsed;
  return {
    ...rest,
    maxPendingBytes: pendingBytesOf(rest),
    logger: rest.logger,
    settings: {
      machine: machine ?? { module: undefined, options: undefined },
      etcd: settingsOf(etcd),
      trace: trace === "applied",
      checkReplay,
    },
  };
}

/** Like {@link parseHostOptions}, for the `etcd` option alone. */
export function parseEtcdOptions(options: unknown): EtcdSettings {
  return settingsOf(parseStrictly(etcdSchema, options, "etcd"));
}

function settingsOf({ hosts, credentials, auth, ...others }: v.InferOutput<typeof etcdSchema>): EtcdSettings {
  const schemes = new Set(hosts.map(({ protocol }) => protocol));
  if (schemes.size > 1) {
    const found = hosts.map(({ protocol, address }) => `${protocol}//${address}`);
    throw invalidOption("etcd.hosts", "all addresses to begin with https, or none", found);
  }
  return {
    ...others,
    addresses: hosts.map(({ address }) => address),
    credentials: credentials ?? (schemes.has("https:") ? {} : undefined),
    auth,
  };
}

interface Member {
  readonly protocol: string;
  /** The host and the port. */
  readonly address: string;
}

/** Parses a member's address, whose scheme and port are optional. Undefined if it is invalid. */
function memberOf(host: string): Member | undefined {
  const text = host.trim();
  try {
    const url = new URL(/^[a-z]+:\/\//i.test(text) ? text : `http://${text}`);
    const isPlain = url.pathname === "/" && url.search === "" && url.hash === "" && url.username === "";
    if (!/^https?:$/.test(url.protocol) || !isPlain) return undefined;
    // `URL` drops the port if it is the default of the scheme.
    const port = url.port || /:0*(80|443)\/?$/.exec(text)?.[1] || "2379";
    return { protocol: url.protocol, address: `${url.hostname}:${port}` };
  } catch {
    return undefined;
  }
}
