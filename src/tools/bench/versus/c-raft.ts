import { CannotRun, type RunContext } from "../harness/bench.ts";
import { findProgram, freePorts, startProcess } from "../harness/process.ts";
import { compiledOnce, loopArguments, runProgram, sourceFile } from "./program.ts";
import type { Rival } from "./rival.ts";

const NAME = "c-raft";
const MEMBERS = 3;
/** The names under which pkg-config knows the libraries. */
const LIBRARIES = ["raft", "libuv"];
const MISSING =
  "Canonical's C raft or a C compiler is not installed (Debian: apt-get install gcc pkg-config libraft-dev libuv1-dev)";

/** Canonical's Raft library for C, if it is installed with a compiler. @throws CannotRun */
export async function findCRaft({ signal }: RunContext): Promise<Rival> {
  const [gcc, pkgConfig] = [findProgram("gcc"), findProgram("pkg-config")];
  if (gcc === undefined || pkgConfig === undefined) throw new CannotRun(MISSING);
  const query = async (...args: string[]) => {
    const output = await startProcess(pkgConfig, args)
      .finish(signal)
      .catch(() => undefined);
    if (output === undefined) throw new CannotRun(MISSING);
    return output.trim();
  };
  const flags = (await query("--cflags", "--libs", ...LIBRARIES)).split(/\s+/);
  const version = await query("--modversion", "raft");
  const program = compiledOnce(NAME, (to) =>
    startProcess(gcc, ["-O2", "-o", to, sourceFile("c-raft.c"), ...flags, "-lpthread"]),
  );
  return {
    name: `${NAME} ${version}`,
    differs:
      "c-raft: three members in one process, each a thread with the library's own log and its own TCP transport on loopback. The clients are in the leader's thread, and pass all queued commands to the library in one call.",
    operations: ["put"],
    async run(context, contest) {
      const file = await program(context);
      const ports = (await freePorts(MEMBERS)).map(String);
      return runProgram(context, contest, (folder) =>
        startProcess(file, [...ports, ...loopArguments(contest)], { cwd: folder }),
      );
    },
  };
}
