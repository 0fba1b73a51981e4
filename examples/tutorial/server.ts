import { createHash, timingSafeEqual } from "node:crypto";
import Fastify from "fastify";
import { open, PermanentError, RaftError } from "flotilla";
import { dashboard } from "flotilla/dashboard";
import { type Charge, Order } from "./order.ts";

const { DATA = "./data", PORT = "3000", ARCHIVE, OPS_PASSWORD } = process.env;
const server = Fastify({ logger: true });
const archive = ARCHIVE ? ({ url: ARCHIVE, wait: "work" } as const) : undefined;
const options = { directory: DATA, archive, attach: true, repair: true, logger: server.log };
const app = await open({ Order }, options);

// Call your payment provider here. Give it `key` as the idempotency key, since an attempt may be repeated.
await app.work("charge", async ({ order, cents }: Charge, { key }) => {
  if (cents > 100_000) throw new PermanentError("the card is declined");
  server.log.info({ order, cents, key }, "charged");
});

type Route = { Params: { id: string }; Body: { customer: string; cents: number } };
const properties = { customer: { type: "string", maxLength: 100 }, cents: { type: "integer", minimum: 1 } };
const schema = { body: { type: "object", properties, required: ["customer", "cents"] } };

server.put<Route>("/orders/:id", { schema }, ({ params, body }) =>
  app.Order.get(params.id).place(body.customer, body.cents),
);
server.post<Route>("/orders/:id/pay", ({ params, headers }) =>
  app.Order.get(params.id, { idempotencyKey: headers["idempotency-key"]?.toString() }).pay(),
);
server.get<Route>("/orders/:id", ({ params }) => app.Order.get(params.id).view());
server.get<Route>("/customers/:id/orders", ({ params }) =>
  app.Order.find("byCustomer", { where: [params.id], reverse: true }),
);
const STATUS: Record<string, number> = {
  ERR_INVALID_OPTION: 400,
  ERR_LIMIT_EXCEEDED: 400,
  ERR_IDEMPOTENCY_CONFLICT: 400,
  ERR_DUPLICATE_KEY: 409,
};
server.setErrorHandler((error, _request, reply) => {
  if (error instanceof RaftError) reply.code(STATUS[error.code] ?? 503);
  reply.send(error);
});

// The dashboard admits only the user that you pass. Replace this password with your own sign-in.
const ops = dashboard(app, { basePath: "/ops" });
const hash = (text = "") => createHash("sha256").update(text).digest();
const admin = hash(`Basic ${Buffer.from(`admin:${OPS_PASSWORD}`).toString("base64")}`);
server.addContentTypeParser("application/x-www-form-urlencoded", (_request, _body, done) => done(null));
server.all("/ops*", (request, reply) => {
  const isAdmin = OPS_PASSWORD && timingSafeEqual(hash(request.headers.authorization), admin);
  reply.header("WWW-Authenticate", 'Basic realm="orders"');
  return ops.handle(request, reply, isAdmin ? { name: "admin", canWrite: true } : undefined);
});

await server.listen({ port: Number(PORT), host: "127.0.0.1" });
const stop = () => server.close().then(() => app.stop());
process.on("SIGINT", stop).on("SIGTERM", stop);
// The app also ends if it cannot go on, as when another machine has taken its archive over.
process.exit((await app.closed()) ? 1 : 0);
