import type { ClosedLoop } from "../../src/cli/bench/harness/loops.ts";
import { anonymousMb } from "../../src/cli/bench/harness/meter.ts";
import { diskMb } from "../disk.ts";
import { serveSubject } from "../subject.ts";
import { openFlotilla } from "./flotilla.ts";
import { LOADS } from "./service.ts";
import { openSqlite } from "./sqlite.ts";
import { workloadOf } from "./workload.ts";

export interface Setup {
  readonly series: string;
  /** A build of flotilla, or better-sqlite3. */
  readonly path: string;
  readonly directory: string;
  readonly orders: number;
}

export type ServiceSubject = Awaited<ReturnType<typeof openSubject>>;

async function openSubject({ series, path, directory, orders }: Setup) {
  const service = await (series === "sqlite" ? openSqlite : openFlotilla)(path, directory);
  const workload = workloadOf(() => service, orders);
  await workload.fill();
  return {
    async run({ load, ...loop }: ClosedLoop & { readonly load: keyof typeof LOADS }) {
      return {
        ...(await workload.measure(LOADS[load], loop)),
        "memory MB": anonymousMb([process.pid]),
        "disk MB": diskMb(directory),
      };
    },
    stop: service.stop,
  };
}

await serveSubject(openSubject);
