import { existsSync, readdirSync, realpathSync } from "node:fs";
import { chmod, chown, mkdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { RunContext } from "../../src/tools/bench/harness/bench.ts";
import { findProgram, startProcess } from "../../src/tools/bench/harness/process.ts";

/** A running server. Disposing of it ends it without a checkpoint, since its data is discarded. */
export interface PostgresServer extends AsyncDisposable {
  /** The folder of its data and its socket. */
  readonly host: string;
  /** The process whose children serve the connections. */
  readonly pid: number;
}

/** The superuser, who needs no password. Only the owner of the server's folder can reach the socket. */
export const POSTGRES_USER = "shop";
/** It only names the socket. Both sides state it, so that `PGPORT` has no effect. */
export const POSTGRES_PORT = 5432;

/** Debian keeps each version's programs here, outside the PATH. */
const DEBIAN_VERSIONS = "/usr/lib/postgresql";
/** The user and the group `nobody`. PostgreSQL refuses to run as root. */
const NOBODY = 65_534;

const SETTINGS = [
  "listen_addresses=",
  `port=${POSTGRES_PORT}`,
  "fsync=on",
  "synchronous_commit=on",
  // All data fits in the buffers, and the size of the log forces no checkpoint during a run.
  "shared_buffers=256MB",
  "max_wal_size=4GB",
  // Readiness is recognized by an English line of the log.
  "lc_messages=C",
];

/** The folder of the server's programs: that in the PATH, or else Debian's newest. Undefined if there is none. */
export function findPostgres(): string | undefined {
  const inPath = findProgram("postgres");
  if (inPath !== undefined) return dirname(realpathSync(inPath));
  return (existsSync(DEBIAN_VERSIONS) ? readdirSync(DEBIAN_VERSIONS) : [])
    .sort((a, b) => Number(b) - Number(a))
    .map((version) => join(DEBIAN_VERSIONS, version, "bin"))
    .find((programs) => existsSync(join(programs, "postgres")));
}

/**
 * Creates a database, and starts a server that listens only on a socket in its folder.
 * @param programs the result of {@link findPostgres}.
 * @param directory an empty folder directly within the context's.
 */
export async function startPostgres(
  programs: string,
  directory: string,
  { folder, signal }: RunContext,
): Promise<PostgresServer> {
  const host = join(directory, "postgres");
  await mkdir(host, { mode: 0o700 });
  const isRoot = process.getuid?.() === 0;
  if (isRoot) {
    await chown(host, NOBODY, NOBODY);
    for (const parent of [folder, directory]) await chmod(parent, 0o711);
  }
  const user = isRoot ? [`--reuid=${NOBODY}`, `--regid=${NOBODY}`, "--clear-groups"] : [];
  // The signal ends the server even if the benchmark is killed.
  const start = (program: string, ...args: string[]) =>
    startProcess("setpriv", [...user, "--pdeathsig=QUIT", join(programs, program), "-D", host, ...args], { cwd: "/" });

  await start("initdb", "-U", POSTGRES_USER, "--auth=trust", "--locale=C", "--encoding=UTF8").finish(signal);
  const server = start("postgres", "-k", host, ...SETTINGS.flatMap((setting) => ["-c", setting]));
  await server.ready(() => server.output().includes("ready to accept connections"));
  return { host, pid: server.pid, [Symbol.asyncDispose]: () => server.stop("SIGQUIT") };
}
