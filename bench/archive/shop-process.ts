import { readFileSync } from "node:fs";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import { type ClosedLoop, openLoop } from "../../src/tools/bench/harness/loops.ts";
import { loadBuild } from "../helpers/build.ts";
import { serveSubject } from "../helpers/subject.ts";
import { openFlotilla } from "../service/flotilla.ts";
import { LOADS, type Service } from "../service/service.ts";
import { openSqlite } from "../service/sqlite.ts";
import { workloadOf } from "../service/workload.ts";

// The service for orders, which can be closed and opened again with another archive.

export interface Setup {
  readonly series: "flotilla" | "sqlite";
  /** A build of flotilla, or better-sqlite3. */
  readonly path: string;
  readonly directory: string;
  /** How many `fill` stores. */
  readonly orders: number;
  /** The length of a random text in each line of an order. */
  readonly textBytes: number;
  readonly env: Readonly<Record<string, string>>;
}

export type Shop = Awaited<ReturnType<typeof openSubject>>;

const WRITES = LOADS.mix.filter((kind) => kind === "add" || kind === "place");

/** The CPU time of this process and of its children that have ended. Linux counts it in hundredths of a second. */
function cpuSeconds(): number {
  const stat = readFileSync("/proc/self/stat", "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
}

async function openSubject({ series, path, directory, orders, textBytes, env }: Setup) {
  Object.assign(process.env, env);
  let opened: Service | undefined;
  const service = () => {
    if (opened === undefined) throw new Error("the service is closed");
    return opened;
  };
  const workload = workloadOf(service, orders, textBytes);
  return {
    async open({ archive }: { readonly archive?: { readonly url: string; readonly restore?: boolean } }) {
      // Like Litestream, nothing waits for the archive.
      const options = archive === undefined ? {} : { archive: { ...archive, wait: "none" as const } };
      opened = series === "sqlite" ? openSqlite(path, directory) : await openFlotilla(path, directory, options);
    },
    fill: workload.fill,
    anyId: async () => workload.anyId(),
    async check(id: string) {
      const { number } = (await service().view(id)) as { number: unknown };
      if (typeof number !== "number") throw new Error(`the order ${id} is missing`);
    },
    write: (count: number) => forEachIndex(count, textBytes === 0 ? 256 : 64, () => workload.request(WRITES)),
    /** @returns the number of writes. */
    async writeAt(pace: { readonly rate: number; readonly seconds: number }) {
      let writes = 0;
      const write = () => workload.request(WRITES).then(() => writes++);
      const { failure } = await openLoop(undefined, write, { ...pace, warmUp: 0 });
      if (failure !== undefined) throw new Error(failure);
      return writes;
    },
    measure: (loop: ClosedLoop) => workload.measure(LOADS.mix, loop),
    archived: async () => void (await service().archived?.()),
    upToDate: async () => void (await service().upToDate?.()),
    takeOver: async (url: string) => void (await (await loadBuild(path)).restore(url, directory, { takeOver: true })),
    cpuSeconds: async () => cpuSeconds(),
    async stop() {
      await opened?.stop();
      opened = undefined;
    },
  };
}

await serveSubject(openSubject);
