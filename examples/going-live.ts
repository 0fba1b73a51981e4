import { createHash, timingSafeEqual } from "node:crypto";
import Fastify from "fastify";
import { open } from "flotilla";
import { dashboard } from "flotilla/dashboard";

class Cart {
  lines: string[] = [];

  add(item: string): number {
    return this.lines.push(item);
  }
}

const { DATA = "./data", PORT = "3000", ARCHIVE, OPS_PASSWORD } = process.env;
if (!ARCHIVE || !OPS_PASSWORD) throw new Error("set ARCHIVE and OPS_PASSWORD");

const server = Fastify({ logger: true });
const archive = { url: ARCHIVE, wait: "work" } as const;
const app = await open({ Cart }, { directory: DATA, archive, repair: true, logger: server.log });

type Route = { Params: { id: string; item: string } };
server.post<Route>("/carts/:id/:item", ({ params }) => app.Cart.get(params.id).add(params.item));

const ops = dashboard(app, { basePath: "/ops" });
const hash = (text = "") => createHash("sha256").update(text).digest();
const admin = hash(`Basic ${Buffer.from(`admin:${OPS_PASSWORD}`).toString("base64")}`);
server.addContentTypeParser("application/x-www-form-urlencoded", (_request, _body, done) => done(null));
server.all("/ops*", (request, reply) => {
  const isAdmin = timingSafeEqual(hash(request.headers.authorization), admin);
  reply.header("WWW-Authenticate", 'Basic realm="ops"');
  return ops.handle(request, reply, isAdmin ? { name: "admin", canWrite: true } : undefined);
});

await server.listen({ port: Number(PORT), host: "127.0.0.1" });
const stop = () => server.close().then(() => app.stop());
process.on("SIGINT", stop).on("SIGTERM", stop);
process.exit((await app.closed()) ? 1 : 0);
