import { randomUUID } from "node:crypto";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { forEachIndex, runBurst } from "../../src/cli/bench/harness/clients.ts";
import type { ClosedLoop } from "../../src/cli/bench/harness/loops.ts";
import { anonymousMb } from "../../src/cli/bench/harness/meter.ts";
import { serveSubject } from "../subject.ts";
import { openFlotilla } from "./flotilla.ts";
import { type Line, LOADS } from "./service.ts";
import { openSqlite } from "./sqlite.ts";

export interface Setup {
  readonly series: string;
  /** A build of flotilla, or better-sqlite3. */
  readonly path: string;
  readonly directory: string;
  readonly orders: number;
}

export type ServiceSubject = Awaited<ReturnType<typeof openSubject>>;

const ORDERS_PER_CUSTOMER = 10;

const below = (bound: number) => Math.floor(Math.random() * bound);
const line = (): Line => ({ sku: `sku-${below(5_000)}`, quantity: 1 + below(3), cents: 100 + below(9_000) });

async function openSubject({ series, path, directory, orders }: Setup) {
  const service = await (series === "sqlite" ? openSqlite : openFlotilla)(path, directory);
  const ids: string[] = [];
  let numbers = 0;
  const customer = () => `customer-${below(orders / ORDERS_PER_CUSTOMER)}`;
  const anyId = () => ids[below(ids.length)] as string;
  const create = async (how: "fill" | "place") => {
    const id = randomUUID();
    await service[how](id, numbers++, customer(), [line(), line()], randomUUID());
    ids.push(id);
  };
  const requests = {
    view: () => service.view(anyId()),
    list: () => service.list(customer()),
    add: () => service.add(anyId(), line(), randomUUID()),
    place: () => create("place"),
  };
  await forEachIndex(orders, 1_000, () => create("fill"));
  return {
    async run({ load, outstanding, warmUpSeconds, seconds }: ClosedLoop & { readonly load: keyof typeof LOADS }) {
      const kinds = LOADS[load];
      const request = () => requests[kinds[below(kinds.length)] ?? "view"]();
      // Bursts need no timers, which SQLite's reads would starve.
      await runBurst(request, { outstanding, seconds: warmUpSeconds });
      const before = process.cpuUsage();
      const { calls, rate } = await runBurst(request, { outstanding, seconds });
      const { user, system } = process.cpuUsage(before);
      return {
        "requests/s": rate,
        "CPU µs a request": (user + system) / calls,
        "memory MB": anonymousMb([process.pid]),
        "disk MB": diskMb(directory),
      };
    },
    stop: service.stop,
  };
}

function diskMb(directory: string): number {
  const blocksOf = (name: string) => statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0;
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  return (512 * names.reduce((sum, name) => sum + blocksOf(name), 0)) / 1e6;
}

await serveSubject(openSubject);
