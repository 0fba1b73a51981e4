import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { vi } from "vitest";
import { jsonOf } from "../../../../src/cli/objects/printable.ts";
import { checkLine } from "../../../../src/services/object/data/check-line.ts";
import { exportLines } from "../../../../src/services/object/data/export.ts";
import { LineRecords } from "../../../../src/services/object/data/line-records.ts";
import type { HeaderLine } from "../../../../src/services/object/data/lines.ts";
import ObjectStore from "../../../../src/services/object/store/object-store.ts";
import { temporaryFolder } from "../../../actors/fixtures/cluster.ts";
import { published } from "../../../built/compiled.ts";
import { all } from "../fixtures/classes.ts";
import { MemoryCluster } from "../memory-cluster.ts";
import { exportOf, importOf, storedIn } from "../transfer.ts";
import { App, type Outcome, type Request } from "./fixtures/app.ts";

/** Where the processes of a history run. They are numbered, and each starts with its first request. */
export interface Platform {
  /** Whether {@link passTime} outlasts the delay of every retry. */
  readonly hasVirtualTime: boolean;
  send(process: number, request: Request): Promise<Outcome[]>;
  kill(process: number): Promise<void>;
  /** Moves the data to a new store, through an export. No process may be running. */
  transfer(): Promise<void>;
  /** Lets all steps of the pending chains become due. @returns the time. */
  passTime(): Promise<number>;
}

export function inMemory(isAlone: boolean): Platform {
  let cluster = new MemoryCluster();
  const apps: App[] = [];
  const send: Platform["send"] = (process, request) => {
    const warnings: string[] = [];
    apps[process] ??= new App({
      warnings,
      open: (classes, options) => cluster.openMany(classes as never, { ...options, isAlone, warnings }),
      replicate: (Class, options) => cluster.open(Class as never, { ...options, isAlone, warnings }),
    });
    return apps[process].answer(request);
  };
  return {
    hasVirtualTime: true,
    send,
    // A stop interrupts a build too.
    kill: async (process) => void (await send(process, { operations: [["stop"]] })),
    async transfer() {
      const exported = await all(exportLines(storedIn(cluster)));
      const [header, ...lines] = exported.map((line) => checkLine(JSON.parse(jsonOf(line))));
      const records = new LineRecords(header as HeaderLine);
      const { time, store } = cluster;
      await store.stop();
      cluster = new MemoryCluster();
      cluster.time = time;
      await fill(
        cluster,
        lines.flatMap((line) => records.add(line)),
      );
    },
    passTime: async () => (cluster.time += 60_000),
  };
}

/** A store in memory cannot be restored, so the records take the place of a command's effects. */
async function fill({ store }: MemoryCluster, records: readonly (readonly [string, unknown])[]): Promise<void> {
  const apply = vi.spyOn(ObjectStore.prototype, "apply").mockImplementationOnce((_command, _context, state) => {
    for (const [key, value] of records) state.put(key, value);
    return null as never;
  });
  await store.propose([]).finally(() => apply.mockRestore());
}

export function onProcesses(isAlone: boolean): Platform {
  let directory = temporaryFolder();
  let requests = 0;
  const children = new Map<number, ChildProcess>();
  const program = published("test/services/object/deploys/fixtures/process.ts");
  return {
    hasVirtualTime: false,
    send(process, request) {
      const child =
        children.get(process) ?? fork(program, [directory, `${!isAlone}`], { serialization: "advanced", execArgv: [] });
      children.set(process, child);
      const number = ++requests;
      return new Promise((resolve, reject) => {
        const onExit = (code: number | null) => reject(new Error(`process ${process} has exited with ${code}`));
        const onMessage = ([answered, outcomes]: [number, Outcome[]]) => {
          if (answered !== number) return;
          child.off("exit", onExit).off("message", onMessage);
          resolve(outcomes);
        };
        child.on("exit", onExit).on("message", onMessage);
        child.send([number, request], (error) => error && reject(error));
      });
    },
    async kill(process) {
      const child = children.get(process);
      children.delete(process);
      if (child?.kill("SIGKILL")) await once(child, "exit");
    },
    async transfer() {
      // A process whose app has stopped would open the old directory again.
      for (const process of [...children.keys()]) await this.kill(process);
      directory = await importOf(await exportOf(directory));
    },
    passTime: () => sleep(10).then(Date.now),
  };
}
