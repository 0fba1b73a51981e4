// A seat-booking service in three processes that share one directory. Kill any of them: nothing is lost or done twice.
// It pays through a slow and unreliable mock provider. It has no authentication, so it listens only on this machine.
//
//   node examples/booking.ts [port] [milliseconds that a hold lasts] [share of the provider's requests that fail]
//   curl -N localhost:3000/shows/hamlet/live
//   curl localhost:3000/shows/hamlet/hold --json '{"seat":"A7","customer":"ada"}'
//   curl localhost:3000/shows/hamlet/buy --json '{"seat":"A7","customer":"ada","card":"visa"}' -H 'Idempotency-Key: 1'
//   curl localhost:3000/customers/ada/orders
//
// Try the cards "declined", "flaky" and "silent" too.
import cluster from "node:cluster";
import { Readable } from "node:stream";
import Fastify, { type FastifyRequest } from "fastify";
import { open, RaftError } from "flotilla";
import { Order, type SeatEvent, Show } from "./booking-classes.ts";
import { type Charge, providerAt, startProvider } from "./booking-provider.ts";

const WORKERS = 3;
const [port = 3000, holdMs = 600_000, failureRate = 0.3] = process.argv.slice(2).map(Number);
const NAME = { type: "string", pattern: "^[\\w-]{1,64}$" };
/** The HTTP statuses of the errors that a client causes. After any other RaftError it should retry, with the same key. */
const STATUS: Record<string, number> = {
  ERR_INVALID_OPTION: 400,
  ERR_LIMIT_EXCEEDED: 400,
  ERR_IDEMPOTENCY_CONFLICT: 422,
};

type Route<Body = unknown> = { Params: { id: string }; Body: Body };
type Booking = { seat: string; customer: string };

if (cluster.isPrimary) {
  const onTransfer = (order: string, amount: number) => console.log(`provider: ${amount} for order ${order}`);
  const provider = await startProvider({ onTransfer, failureRate, latencyMs: 600 });
  await superviseWorkers({ PROVIDER_URL: provider.url });
  await provider.stop();
} else await serve();

/** Replaces each worker that dies, until Ctrl-C, and resolves when all have ended. One that fails to start ends the service. */
function superviseWorkers(env: object): Promise<void> {
  let isStopping = false;
  const stop = () => {
    isStopping = true;
    for (const worker of Object.values(cluster.workers ?? {})) worker?.process.kill("SIGTERM");
  };
  const fork = () => {
    let hasStarted = false;
    const worker = cluster.fork(env).on("listening", ({ port }) => {
      hasStarted = true;
      console.log(`worker ${worker.process.pid} serves http://127.0.0.1:${port}`);
    });
    worker.on("exit", (code) => {
      if (code && !hasStarted) {
        process.exitCode = code;
        stop();
      }
      if (!isStopping) fork();
    });
  };
  process.on("SIGINT", stop).on("SIGTERM", stop);
  for (let count = 0; count < WORKERS; count++) fork();
  return new Promise((resolve) => {
    let ended = 0;
    cluster.on("exit", () => isStopping && ++ended === WORKERS && resolve());
  });
}

async function serve(): Promise<void> {
  const stopped = new Promise((resolve) => process.on("SIGINT", resolve).on("SIGTERM", resolve));
  // The first worker owns the directory and the others attach to it. When the owner ends, one of them takes over.
  const app = await open({ Order, Show }, { directory: "booking-data", attach: true });

  // Every worker runs tasks. All attempts of a task have the same key, so the provider charges once.
  const { PROVIDER_URL = "" } = process.env;
  const provider = providerAt(PROVIDER_URL);
  const limits = { concurrency: 50, timeoutMs: 5_000 };
  await app.work("charge", (charge: Charge, { key, signal }) => provider.charge(key, charge, signal), limits);
  await app.work("void", (payment: string, { signal }) => provider.void(payment, signal), limits);

  // One worker at a time runs this. An event may come again after a crash, so give its eventId to the mail service.
  await app.consume<SeatEvent>("tickets", ({ id, event, eventId }) => {
    if (event.state === "sold")
      console.log(`mail ${eventId} to ${event.customer}: your ticket for ${id}, ${event.seat}`);
  });

  // A request that is repeated with its Idempotency-Key gets the first answer, from any worker, and has no effect.
  const keyOf = ({ headers }: FastifyRequest) => ({ idempotencyKey: headers["idempotency-key"]?.toString() });
  const show = (request: FastifyRequest<Route>) => app.Show.get(request.params.id, keyOf(request));

  const server = Fastify({ forceCloseConnections: true });
  server.setErrorHandler((error, _request, reply) => {
    if (error instanceof RaftError) reply.code(STATUS[error.code] ?? 503);
    reply.send(error);
  });
  server.post<Route<Booking>>("/shows/:id/hold", body({ seat: NAME, customer: NAME }), (request) =>
    show(request).hold(request.body.seat, request.body.customer, holdMs),
  );
  // It answers before the payment. The outcome appears at /orders/:id, and in the show's live stream.
  server.post<Route<Booking & { card: string }>>(
    "/shows/:id/buy",
    body({ seat: NAME, customer: NAME, card: NAME }),
    (request) => show(request).buy(request.body.seat, request.body.customer, request.body.card),
  );
  server.get<Route>("/orders/:id", ({ params }) => app.Order.get(params.id).progress());
  // A customer's orders, newest first. The next page is at ?after= and the answer's `next`.
  server.get<Route & { Querystring: { after?: string } }>("/customers/:id/orders", ({ params, query }) =>
    app.Order.find("byCustomer", { where: [params.id], reverse: true, limit: 20, after: query.after }),
  );
  // Server-sent events: the seats that are taken, then each change, whichever worker has made it.
  server.get<Route>("/shows/:id/live", async (request, reply) => {
    const left = new AbortController();
    reply.raw.on("close", () => left.abort());
    // Subscribe before reading, so that no change falls between the two.
    const changes = app.Show.events<SeatEvent>(request.params.id, { signal: left.signal });
    const taken = await show(request).taken();
    async function* messages() {
      yield `data: ${JSON.stringify(taken)}\n\n`;
      for await (const { event } of changes) yield `data: ${JSON.stringify({ [event.seat]: event.state })}\n\n`;
    }
    return reply.type("text/event-stream").send(Readable.from(messages()));
  });
  await server.listen({ port, host: "127.0.0.1" });

  await stopped;
  await server.close();
  await app.stop();
  cluster.worker?.disconnect();
}

/** The options of a route whose body must have these properties. */
function body(properties: Record<string, object>) {
  return { schema: { body: { type: "object", properties, required: Object.keys(properties) } } };
}
