// A worker of bookings.ts. It makes the calls that its parent sends, and its consumer appends all events to a file.
import { appendFileSync } from "node:fs";
import { classesOf, loadPackage } from "./booking-releases.ts";
import type { Order, Reply, WorkerSettings } from "./booking-workers.ts";

const { directory, journal, release, cacheBytes, dist } = JSON.parse(process.argv[2] as string) as WorkerSettings;
const flotilla = await loadPackage(dist);
const app = await flotilla.open(classesOf(flotilla, release), { directory, attach: true, cacheBytes });
await app.consume("journal", (event) => appendFileSync(journal, `${JSON.stringify(event)}\n`));

async function obey(order: Order): Promise<unknown> {
  const { supervisor } = app.cluster;
  if (order.kind === "is-owner") return supervisor !== undefined;
  if (order.kind === "crash-peer") return supervisor?.peers[order.peer]?.crash();
  const methods = app[order.class].get(order.id, { idempotencyKey: order.key });
  return Reflect.apply(Reflect.get(methods, order.method), methods, order.given);
}

const reply = (message: Reply) => process.send?.(message, () => {});
process.on("message", ({ number, order }: { number: number; order: Order }) => {
  obey(order).then(
    (result) => reply({ number, result }),
    (error) => reply({ number, error: `${error.code ?? error.name}: ${error.message}` }),
  );
});
// Without a parent, or when it asks, the process must end by itself.
process.once("disconnect", () => app.stop());
if (process.connected) reply({ number: 0 });
else await app.stop();
