// Tests of types. Nothing here runs: tsc checks it in `npm run check`.
import type Counter from "../../../examples/counter-machine.ts";
import type { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { type Replicated, replicate, type SupervisorOf } from "../../../src/index.ts";
import type Stock from "./fixtures/stock.ts";

/** Compiles only if both types are the same. */
type Same<One, Other> = (<T>() => T extends One ? 1 : 2) extends <T>() => T extends Other ? 1 : 2 ? true : false;

class Misspelt {
  static readonly reads = ["cuont"] as const;
  count(): number {
    return 1;
  }
}

class Plain {
  total = 0;
  add(count: number): number {
    this.total += count;
    return this.total;
  }
}

export async function typesFlowFromClasses(
  stock: Replicated<typeof Stock>,
  supervisor: SupervisorOf<Counter>,
  any: Supervisor,
) {
  const total: Same<ReturnType<typeof stock.object.receive>, Promise<number>> = true;
  const left: Same<ReturnType<typeof stock.object.ship>, Promise<number>> = true;
  for await (const { event } of stock.events()) event.low.trim();
  // @ts-expect-error an argument of another type
  await stock.object.receive("bolt", "1");
  // @ts-expect-error no such method
  await stock.object.recieve("bolt", 1);
  // @ts-expect-error a field
  stock.object.items;
  // @ts-expect-error `receive` is no read
  stock.with({ consistency: "local" }).receive("bolt", 1);
  await stock.with({ consistency: "local" }).count("bolt");
  await stock.with({ timeoutMs: 1 }).receive("bolt", 1);
  // @ts-expect-error `reads` names no method
  await replicate<typeof Misspelt>("x");
  await (await replicate<typeof Plain>("x")).object.add(1);

  const { result }: { result: number } = await supervisor.propose({ add: 1 });
  // @ts-expect-error another command
  await supervisor.propose({ sub: 1 });
  // @ts-expect-error another command
  await supervisor.session().propose({ sub: 1 });
  any = supervisor;
  const untyped: unknown = (await any.propose({ sub: 1 })).result;
  return [total, left, result, untyped];
}
