// A seat-booking service in three processes that share one directory. Kill any of them: nothing is lost or done twice.
// It has no authentication, so it listens only on this machine.
//
//   npx tsx examples/booking.ts [port] [milliseconds that a hold lasts]
//   curl -N localhost:3000/shows/hamlet/live
//   curl localhost:3000/accounts/ada/deposit --json '{"amount":100}' -H 'Idempotency-Key: 1'
//   curl localhost:3000/shows/hamlet/hold --json '{"seat":"A7","customer":"ada"}'
//   curl localhost:3000/shows/hamlet/buy --json '{"seat":"A7","customer":"ada"}' -H 'Idempotency-Key: 2'
//   curl localhost:3000/accounts/ada/tickets
import cluster from "node:cluster";
import { Readable } from "node:stream";
import Fastify, { type FastifyRequest } from "fastify";
import { open, RaftError } from "flotilla";
import { Account, type SeatEvent, Show, Ticket } from "./booking-classes.ts";

const WORKERS = 3;
const [port = 3000, holdMs = 600_000] = process.argv.slice(2).map(Number);
const NAME = { type: "string", pattern: "^[\\w-]{1,64}$" };
const AMOUNT = { type: "integer", minimum: 1, maximum: 1_000_000 };
/** The HTTP statuses of the errors that a client causes. After any other RaftError it should retry, with the same key. */
const STATUS: Record<string, number> = {
  ERR_INVALID_OPTION: 400,
  ERR_LIMIT_EXCEEDED: 400,
  ERR_IDEMPOTENCY_CONFLICT: 422,
};

type Route<Body = unknown> = { Params: { id: string }; Body: Body };
type Booking = Route<{ seat: string; customer: string }>;

if (cluster.isPrimary) superviseWorkers();
else await serve();

/** Replaces each worker that dies, until Ctrl-C. A worker that fails to start ends the service. */
function superviseWorkers(): void {
  let isStopping = false;
  const stop = () => {
    isStopping = true;
    for (const worker of Object.values(cluster.workers ?? {})) worker?.process.kill("SIGTERM");
  };
  const fork = () => {
    let hasStarted = false;
    const worker = cluster.fork().on("listening", ({ port }) => {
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
}

async function serve(): Promise<void> {
  const stopped = new Promise((resolve) => process.on("SIGINT", resolve).on("SIGTERM", resolve));
  // The first worker owns the directory and the others attach to it. When the owner ends, one of them takes over.
  const app = await open({ Account, Show, Ticket }, { directory: "booking-data", attach: true });

  // One worker at a time runs this. An event may come again after a crash, so give its eventId to the mail service.
  await app.consume<SeatEvent>("tickets", ({ id, event, eventId }) => {
    if (event.state === "sold")
      console.log(`mail ${eventId} to ${event.customer}: your ticket for ${id}, ${event.seat}`);
  });

  // A request that is repeated with its Idempotency-Key gets the first answer, from any worker, and has no effect.
  const keyOf = ({ headers }: FastifyRequest) => ({ idempotencyKey: headers["idempotency-key"]?.toString() });
  const account = (request: FastifyRequest<Route>) => app.Account.get(request.params.id, keyOf(request));
  const show = (request: FastifyRequest<Route>) => app.Show.get(request.params.id, keyOf(request));

  const server = Fastify({ forceCloseConnections: true });
  server.setErrorHandler((error, _request, reply) => {
    if (error instanceof RaftError) reply.code(STATUS[error.code] ?? 503);
    reply.send(error);
  });
  server.get<Route>("/accounts/:id", (request) => account(request).balance());
  // A customer's tickets, newest first. The next page is at ?after= and the answer's `next`.
  server.get<Route & { Querystring: { after?: string } }>("/accounts/:id/tickets", ({ params, query }) =>
    app.Ticket.find("byCustomer", { where: [params.id], reverse: true, limit: 20, after: query.after }),
  );
  server.post<Route<{ amount: number }>>("/accounts/:id/deposit", body({ amount: AMOUNT }), (request) =>
    account(request).deposit(request.body.amount),
  );
  server.post<Booking>("/shows/:id/hold", body({ seat: NAME, customer: NAME }), (request) =>
    show(request).hold(request.body.seat, request.body.customer, holdMs),
  );
  server.post<Booking>("/shows/:id/buy", body({ seat: NAME, customer: NAME }), (request) =>
    show(request).buy(request.body.seat, request.body.customer),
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
