import { randomBytes, randomUUID } from "node:crypto";
import { forEachIndex } from "../../src/tools/bench/harness/clients.ts";
import type { ClosedLoop } from "../../src/tools/bench/harness/loops.ts";
import { rateOf, strictLoop } from "../helpers/strict-loop.ts";
import type { Line, Service } from "./service.ts";

/** The kinds of requests, from which one is drawn at a time. */
export type Kinds = readonly ("view" | "list" | "add" | "place")[];

const ORDERS_PER_CUSTOMER = 10;

const below = (bound: number) => Math.floor(Math.random() * bound);

/**
 * Draws random requests.
 * @param service returns the service, which may be opened again.
 * @param orders how many `fill` stores.
 * @param textBytes the length of a random text in each line.
 */
export function workloadOf(service: () => Service, orders: number, textBytes = 0) {
  const text = () => (textBytes === 0 ? "" : randomBytes(textBytes >> 1).toString("hex"));
  const line = (): Line => ({ sku: `sku-${below(5_000)}${text()}`, quantity: 1 + below(3), cents: 100 + below(9_000) });
  const ids: string[] = [];
  let numbers = 0;
  const customer = () => `customer-${below(orders / ORDERS_PER_CUSTOMER)}`;
  const anyId = () => ids[below(ids.length)] as string;
  const create = async (how: "fill" | "place") => {
    const id = randomUUID();
    await service()[how](id, numbers++, customer(), [line(), line()], randomUUID());
    ids.push(id);
  };
  const requests = {
    view: () => service().view(anyId()),
    list: () => service().list(customer()),
    add: () => service().add(anyId(), line(), randomUUID()),
    place: () => create("place"),
  };
  const request = (kinds: Kinds) => requests[kinds[below(kinds.length)] ?? "view"]();
  return {
    anyId,
    request,
    fill: () => forEachIndex(orders, textBytes === 0 ? 1_000 : 100, () => create("fill")),
    /** @param serverCpuSeconds the CPU time that the service has used outside this process so far. */
    async measure(kinds: Kinds, { outstanding, warmUp, seconds }: ClosedLoop, serverCpuSeconds = () => 0) {
      const run = await strictLoop(() => request(kinds), { outstanding, warmUp, seconds, counter: serverCpuSeconds });
      return { "requests/s": rateOf(run), "CPU µs a request": ((run.span.cpuSeconds + run.counted) * 1e6) / run.done };
    },
  };
}
