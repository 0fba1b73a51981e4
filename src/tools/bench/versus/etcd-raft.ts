import { readFile } from "node:fs/promises";
import { CannotRun } from "../harness/bench.ts";
import { findProgram, startProcess } from "../harness/process.ts";
import { compiledOnce, loopArguments, runProgram, sourceFile } from "./program.ts";
import type { Rival } from "./rival.ts";

const NAME = "etcd-raft";
/** Where Debian's packages put the sources of Go's libraries. */
const GOPATH = "/usr/share/gocode";
const VERSION_FILE = `${GOPATH}/src/go.etcd.io/etcd/version/version.go`;
/**
 * A member that blocks on the disk holds its scheduler slot (P) until Go's runtime notices, so with only one slot per
 * core the other members would often have to wait too.
 */
const GOMAXPROCS = "8";

/** The Raft library of etcd with etcd's log, if it is installed with Go. @throws CannotRun */
export async function findEtcdRaft(): Promise<Rival> {
  const go = findProgram("go");
  const source = await readFile(VERSION_FILE, "utf8").catch(() => undefined);
  if (go === undefined || source === undefined) {
    throw new CannotRun(
      "etcd's Raft library or Go is not installed (Debian: apt-get install golang-go golang-etcd-server-dev)",
    );
  }
  const env = { GO111MODULE: "off", GOFLAGS: "", GOPATH };
  const program = compiledOnce(NAME, (to) =>
    startProcess(go, ["build", "-o", to, sourceFile("etcd-raft.go")], { env }),
  );
  return {
    name: `${NAME} ${/\bVersion\s*=\s*"(.+)"/.exec(source)?.[1] ?? ""}`.trim(),
    differs:
      "etcd-raft: three members in one process, which pass each other messages in memory. Each has a log of etcd's package wal. The clients are in the same process. All queued commands are proposed in one message, and all queued reads share one ReadIndex round.",
    async run(context, contest) {
      const file = await program(context);
      return runProgram(context, contest, (folder) =>
        startProcess(file, [contest.operation, ...loopArguments(contest)], { cwd: folder, env: { GOMAXPROCS } }),
      );
    },
  };
}
