import { readFileSync } from "node:fs";
import { cpus, loadavg, release, totalmem, type } from "node:os";
import { classifyFlags, wordsOf } from "../../../base/system/app-flags.ts";
import { fileSystemOf } from "../../../base/system/platform.ts";
import { ownModule } from "../../../home.ts";
import type { Machine } from "./document.ts";

/** Describes this machine. `folder` is where the stores are. */
export function describeMachine(folder: string): Machine {
  const all = cpus();
  const { version, dependencies = {} } = JSON.parse(
    readFileSync(new URL("../package.json", ownModule("index")), "utf8"),
  );
  return {
    cpu: all[0]?.model.trim() ?? "unknown",
    cores: all.length,
    memoryGib: Math.round(totalmem() / 2 ** 30),
    system: `${type()} ${release()}`,
    disk: fileSystemOf(folder),
    load: loadavg()[0] ?? 0,
    versions: { flotilla: version, node: process.version, ...dependencies },
    flags: nodeFlags(process.execArgv, process.env["NODE_OPTIONS"]),
  };
}

/** The flags that tune Node, such as `--v8-pool-size=2`. Preloads only show how the source is run, and are left out. */
export function nodeFlags(execArgv: readonly string[], nodeOptions = ""): readonly string[] {
  const all = [...execArgv, ...wordsOf(nodeOptions)];
  const { preloads } = classifyFlags(all);
  return all.filter((flag) => flag.startsWith("-") && !preloads.includes(flag));
}

export function machineLine({ cores, cpu, memoryGib, system, disk, versions, flags, load }: Machine): string {
  const { node, flotilla, lmdb = "?" } = versions;
  const software = `Node ${[node, ...flags].join(" ")}, flotilla ${flotilla}, lmdb ${lmdb}`;
  const loaded = system.startsWith("Windows") ? "" : `; load ${load.toFixed(1)} at the start`;
  return `${cores} × ${cpu}, ${memoryGib} GiB, ${disk}, ${system}, ${software}${loaded}`;
}
