import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { CannotRun, type RunContext } from "../harness/bench.ts";
import { findProgram, freePorts, startProcess } from "../harness/process.ts";
import { compiledOnce, loopArguments, runProgram, sourceFile } from "./program.ts";
import type { Contest, ContestRun, Rival } from "./rival.ts";

const RA_MODULE = "flotilla_ra";
/** Where Debian's rabbitmq-server puts its libraries. */
const RABBITMQ = "/usr/lib/rabbitmq/lib";
/** The libraries that ra consists of and needs. */
const LIBRARIES = ["ra", "aten", "gen_batch_server", "seshat"];
/**
 * The flags that RabbitMQ's start script gives Erlang by default and that matter here: idle schedulers sleep
 * instead of busy-waiting, and connections between nodes have a larger buffer. All nodes of a
 * run get them, through the environment.
 */
const ERL_FLAGS = "+sbwt none +sbwtdcpu none +sbwtdio none +zdbbl 128000";
/**
 * The number of processes that write. They share the outstanding commands. With 1,000 outstanding, 16 processes
 * were faster than 1 and 4 in each run, in one node and in three.
 */
const WRITERS = 16;

/** The number of Erlang nodes that the three members are in. */
export type RaForm = "one" | "three";

interface Installed {
  readonly erl: string;
  readonly erlc: string;
  readonly epmd: string;
  readonly version: string;
  /** The folders with the compiled libraries. */
  readonly paths: readonly string[];
}

/** Finds ra, to run it in one Erlang node or in three. @throws CannotRun when it is not installed. */
export async function findRa(form: RaForm): Promise<Rival> {
  const installed = await findInstalled();
  const program = compiler(installed);
  const common = `The clients are Erlang processes in the leader's node${form === "one" ? "" : ", so they call the leader without a network"}: ${WRITERS} that pipeline commands, or one for each outstanding read.`;
  const differs =
    form === "one"
      ? `ra in one node: three members in one Erlang process, which share one write-ahead log and so one fsync. The cluster does not survive the loss of that file. ${common}`
      : `ra in three nodes: three Erlang processes on loopback, each with its data on this disk. ${common}`;
  return {
    name: `ra ${installed.version}, ${form === "one" ? "one node" : "three nodes"}`,
    differs,
    run: async (context, contest) => run(context, contest, form, installed, await program(context)),
  };
}

async function findInstalled(): Promise<Installed> {
  const [erl, erlc, epmd] = [findProgram("erl"), findProgram("erlc"), findProgram("epmd")];
  if (erl === undefined || erlc === undefined || epmd === undefined || !existsSync(RABBITMQ)) {
    throw new CannotRun("ra is not installed (Debian: apt-get install rabbitmq-server)");
  }
  const paths: string[] = [];
  for (const server of await readdir(RABBITMQ)) {
    const plugins = join(RABBITMQ, server, "plugins");
    if (!existsSync(plugins)) continue;
    for (const name of await readdir(plugins)) {
      const ebin = join(plugins, name, "ebin");
      if (LIBRARIES.includes(name.replace(/-[\d.]+$/, "")) && existsSync(ebin)) paths.push(ebin);
    }
  }
  const version = /\/ra-([\d.]+)\/ebin$/m.exec(paths.join("\n"))?.[1];
  if (version === undefined || paths.length < LIBRARIES.length) {
    throw new CannotRun(`the libraries ${LIBRARIES.join(", ")} are not all below ${RABBITMQ}`);
  }
  return { erl, erlc, epmd, version, paths };
}

/** Compiles the program for this version of Erlang. The module name must match the file name. */
function compiler({ erlc, paths }: Installed) {
  return compiledOnce(RA_MODULE, (to) =>
    startProcess(erlc, [...withPaths(paths), "-o", dirname(to), sourceFile(`${RA_MODULE}.erl`)]),
  );
}

async function run(
  context: RunContext,
  contest: Contest,
  form: RaForm,
  { erl, epmd, paths }: Installed,
  program: string,
): Promise<ContestRun> {
  const [port = 0] = await freePorts(1);
  // Erlang nodes find each other through the daemon epmd. This run starts its own, and stops it at the end.
  const env = { ERL_EPMD_PORT: String(port), ERL_EPMD_ADDRESS: "127.0.0.1", ERL_AFLAGS: ERL_FLAGS };
  await using _daemon = form === "three" ? startProcess(epmd, [], { env }) : undefined;
  return await runProgram(context, contest, (folder) => {
    const name = basename(folder);
    const distribution = form === "three" ? ["-sname", `${name}_a@localhost`, "-setcookie", name] : [];
    const options = ["-noshell", "-kernel", "logger_level", "error", ...distribution];
    const start = ["-s", RA_MODULE, "main", "-extra", folder, form, contest.operation, String(WRITERS)];
    const args = [...options, ...withPaths([...paths, dirname(program)]), ...start, ...loopArguments(contest)];
    return startProcess(erl, args, { env: { ...env, HOME: folder }, cwd: folder });
  });
}

function withPaths(paths: readonly string[]): string[] {
  return paths.flatMap((path) => ["-pa", path]);
}
