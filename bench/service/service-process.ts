import { readFileSync } from "node:fs";
import type { ClosedLoop } from "../../src/tools/bench/harness/loops.ts";
import { cpuSecondsOf } from "../../src/tools/bench/harness/meter.ts";
import { diskMb } from "../helpers/disk.ts";
import { anonymousMb } from "../helpers/memory.ts";
import { serveSubject } from "../helpers/subject.ts";
import { checkService } from "./check.ts";
import { openFlotilla } from "./flotilla.ts";
import { openPostgres, type POSTGRES_WRITES } from "./postgres.ts";
import { connect } from "./postgres-pool.ts";
import { LOADS, type Service } from "./service.ts";
import { openSqlite } from "./sqlite.ts";
import { workloadOf } from "./workload.ts";

export interface Setup {
  readonly series: string;
  /** A build of flotilla, better-sqlite3 or node-postgres. */
  readonly path: string;
  readonly directory: string;
  readonly orders: number;
  /** The server, if the series is one of PostgreSQL's, and the size of the pool. */
  readonly postgres?: { readonly host: string; readonly pid: number; readonly connections: number } | undefined;
}

export type ServiceSubject = Awaited<ReturnType<typeof openSubject>>;

async function openService({ series, path, directory, postgres }: Setup): Promise<Service> {
  if (postgres === undefined) return (series === "sqlite" ? openSqlite : openFlotilla)(path, directory);
  return openPostgres(connect(path, postgres.host, postgres.connections), series as keyof typeof POSTGRES_WRITES);
}

function withChildren(pid: number): number[] {
  return [pid, ...(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? []).map(Number)];
}

async function openSubject(setup: Setup) {
  const { directory, orders, postgres } = setup;
  const serverPids = () => (postgres === undefined ? [] : withChildren(postgres.pid));
  const service = await openService(setup);
  await checkService(service);
  const workload = workloadOf(() => service, orders);
  await workload.fill();
  await service.filled?.();
  return {
    async run({ load, ...loop }: ClosedLoop & { readonly load: keyof typeof LOADS }) {
      return {
        ...(await workload.measure(LOADS[load], loop, () => cpuSecondsOf(serverPids(), { withChildren: true }))),
        "memory MB": anonymousMb([process.pid, ...serverPids()]),
        "disk MB": diskMb(directory),
      };
    },
    stop: service.stop,
  };
}

await serveSubject(openSubject);
