import * as v from "valibot";
import { RaftError } from "../../base/errors/errors.ts";
import { peerName } from "../../cluster/directory/peer-names.ts";
import { type Address, addressOf } from "../../services/etcd/addresses.ts";
import { startEtcd } from "../../services/etcd/index.ts";
import { ETCD_VERSION } from "../../services/etcd/services/cluster.ts";
import { storedPeers } from "../../services/etcd/stored-peers.ts";
import { integer, parseFlag } from "../../tools/text/parsers.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { listenForInterrupt } from "../interrupt.ts";
import { stdout } from "../output.ts";
import { printAnswer } from "../usage.ts";
import { failureLogger, report, untilNoneIsLeft } from "./failures.ts";
import { type EtcdFlags, parseFlags } from "./flags.ts";
import { goList } from "./go-syntax.ts";
import { etcdHelp } from "./help.ts";
import { settingsOf } from "./settings.ts";
import { tlsOf } from "./tls.ts";

/** The subcommand `etcd`. @returns the exit code. @throws UsageError; what `startEtcd` throws. */
export async function etcd(args: string[]): Promise<number> {
  const values = parseFlags(args, process.env, report);
  if (values.help) return printAnswer(etcdHelp());
  if (values.version) return printAnswer(`etcd Version: ${ETCD_VERSION}\n`);
  try {
    return await serve(values);
  } catch (error) {
    if (!(error instanceof UsageError) || !values["config-file"]) throw error;
    throw new UsageError(`${values["config-file"]}: ${error.message}`);
  }
}

async function serve(values: EtcdFlags): Promise<number> {
  const { "advertise-client-urls": advertised } = values;
  const { isTls, hosts, port } = parseClientUrls(values["listen-client-urls"]);
  const metricsUrls = goList(values["listen-metrics-urls"]);
  if (metricsUrls?.some((url) => parseUrl("listen-metrics-urls", url).isTls && !isTls)) {
    throw new UsageError("--listen-metrics-urls: https needs --listen-client-urls with https, and its certificate");
  }
  const settings = settingsOf(values, report);
  const tls = tlsOf(values, isTls, report);
  const place = placeOf(values);
  checkClusterState(values["initial-cluster-state"], place.directories ?? [place.directory]);
  const interrupt = listenForInterrupt();
  const server = await startEtcd({
    ...place,
    ...settings,
    repair: values.repair,
    durability: values["unsafe-no-fsync"] ? "process" : "disk",
    host: hosts,
    port,
    ...tls,
    advertise: goList(advertised),
    metricsUrls,
    gateway: values["enable-grpc-gateway"],
    hostWhitelist: goList(values["host-whitelist"]),
    cors: goList(values.cors),
    verify: values.verify === undefined ? undefined : parseVerify(values.verify),
    logger: failureLogger,
  });
  const where = place.directories?.join(", ") ?? place.directory;
  stdout.write(`etcd's v3 API is served at ${server.hosts.join(", ")}, with the keys in ${where}\n`);
  if (metricsUrls !== undefined) stdout.write(`metrics are served at ${server.metricsUrls.join(", ")}\n`);
  await untilNoneIsLeft(server.supervisor, interrupt.signal);
  const hasFailed = !interrupt.signal.aborted;
  if (hasFailed) report("no member is left");
  await server.stop();
  interrupt.release();
  return hasFailed ? 1 : 0;
}

/** The storage location and the member names. */
function placeOf(values: EtcdFlags) {
  const { name, "data-dir": dataDir } = values;
  const peers = parseFlag("peers", values.peers, integer(1, 64));
  const directories = goList(values.directories);
  if (values.directories !== undefined) {
    if (directories === undefined) throw new UsageError(`--directories: expected paths, got "${values.directories}"`);
    if (dataDir !== undefined || peers !== 1) throw new UsageError("--directories: leave out --data-dir and --peers");
    return { directories };
  }
  const directory = dataDir ?? `${name}.etcd`;
  const stored = storedPeers(directory, peers) ?? storedPeers(directory, undefined);
  if (stored !== undefined && stored.length !== peers) {
    const message = `${directory} has ${stored.length} members, not ${peers}: give --peers ${stored.length}`;
    throw new RaftError("ERR_INVALID_OPTION", message);
  }
  return { directory, peers: stored ?? namesOf(name, peers) };
}

/** As in etcd, the state matters only without data. "existing" then asks to join the members of other processes. */
function checkClusterState(state: string, directories: readonly string[]): void {
  if (!/^(?:new|existing|)$/i.test(state)) {
    throw new UsageError(`--initial-cluster-state: expected new or existing, got "${state}"`);
  }
  if (state.toLowerCase() !== "existing" || directories.some((one) => storedPeers(one, undefined))) return;
  throw new UsageError(
    `--initial-cluster-state is "${state}", but no cluster was found in ${directories.join(", ")}, and this process joins no ` +
      "other: check the directory, or leave the flag out to begin an empty cluster",
  );
}

/** The names of the members of a new cluster. @throws UsageError if a peer may not have one of them. */
function namesOf(name: string, count: number): string[] {
  const names = count === 1 ? [name] : Array.from({ length: count }, (_, at) => `${name}${at + 1}`);
  const [issue] = v.safeParse(v.array(peerName), names).issues ?? [];
  if (issue === undefined) return names;
  const numbered = count === 1 ? "" : `, which names a member "${issue.input}"`;
  throw new UsageError(`--name: expected ${issue.message}, got "${name}"${numbered}`);
}

function parseUrl(option: string, url: string): Address {
  const address = addressOf(url);
  if (address !== undefined) return address;
  throw new UsageError(`--${option}: expected a URL such as http://127.0.0.1:2379, got "${url}"`);
}

/** @param text comma-separated URLs. */
function parseClientUrls(text: string): Address {
  const addresses = (goList(text) ?? [text]).map((url) => parseUrl("listen-client-urls", url));
  const { port, isTls } = addresses[0] as Address;
  if (addresses.some((other) => other.port !== port || other.isTls !== isTls)) {
    throw new UsageError(`--listen-client-urls: all URLs must have the same port, and TLS or not, got "${text}"`);
  }
  return { hosts: addresses.flatMap(({ hosts }) => hosts), port, isTls };
}

function parseVerify(text: string): "full" | "ends" | false {
  if (text === "full" || text === "ends") return text;
  if (text === "false") return false;
  throw new UsageError(`--verify: expected full, ends or false, got "${text}"`);
}
