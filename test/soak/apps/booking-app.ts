// A worker of bookings.ts. It makes the calls that its parent sends and runs tasks, and its consumer appends all events to a file.
import { appendFileSync } from "node:fs";
import { type Charge, providerAt } from "../../../examples/booking-provider.ts";
import { classesOf, loadPackage } from "./booking-releases.ts";
import type { Reply, Request, WorkerSettings } from "./booking-workers.ts";

const { directory, journal, providerUrl, release, cacheBytes, dist } = JSON.parse(
  process.argv[2] as string,
) as WorkerSettings;
const flotilla = await loadPackage(dist);
// Failed attempts are expected, and so are timers that an old release puts off. Other warnings are printed.
const warn = (message: string) =>
  /(^|the latest: )attempt \d+ of the task|written by version/.test(message) || console.warn(message);
const logger = { debug() {}, info() {}, warn, error: warn };
const app = await flotilla.open(classesOf(flotilla, release), {
  directory,
  attach: true,
  objectCacheBytes: cacheBytes,
  logger,
});
const provider = providerAt(providerUrl);
// Attempts time out while the provider stalls, and a deploy cuts some off.
const limits = { concurrency: 20, timeoutMs: 1_000, leaseMs: 3_000, stopMs: 200 };
await app.work("charge", (charge: Charge, { key, signal }) => provider.charge(key, charge, signal), limits);
await app.work("void", (payment: string, { signal }) => provider.void(payment, signal), limits);
await app.consume("journal", (event) => appendFileSync(journal, `${JSON.stringify(event)}\n`));

async function obey(request: Request): Promise<unknown> {
  const { supervisor } = app.cluster;
  if (request.kind === "is-owner") return supervisor !== undefined;
  if (request.kind === "crash-peer") return supervisor?.peers[request.peer]?.crash();
  const methods = app[request.class].get(request.id, { idempotencyKey: request.key });
  return Reflect.apply(Reflect.get(methods, request.method), methods, request.given);
}

const reply = (message: Reply) => process.send?.(message, () => {});
process.on("message", ({ number, request }: { number: number; request: Request }) => {
  obey(request).then(
    (result) => reply({ number, result }),
    (error) => reply({ number, error: `${error.code ?? error.name}: ${error.message}` }),
  );
});
// Without a parent, or when it asks, the process must end by itself.
process.once("disconnect", () => app.stop());
if (process.connected) reply({ number: 0 });
else await app.stop();
