import { setTimeout as sleep } from "node:timers/promises";
import Fastify from "fastify";
import { Supervisor, toPrometheus } from "flotilla";
import Counter from "./counter-machine.ts";

const { DATA = "./data", PORT = "3000", ARCHIVE } = process.env;
if (!ARCHIVE) throw new Error("set ARCHIVE");

const server = Fastify({ logger: true });
const supervisor = await Supervisor.start({
  machine: Counter,
  directory: DATA,
  archive: ARCHIVE,
  repair: true,
  logger: server.log,
});

const session = supervisor.session();
server.post("/count", async () => (await session.propose({ add: 1 })).result);
server.get("/health", async (_request, reply) => {
  const health = await supervisor.health();
  return reply.code(health.status === "failing" ? 503 : 200).send(health);
});
server.get("/metrics", async () => toPrometheus(await supervisor.metrics()));

await server.listen({ port: Number(PORT), host: "127.0.0.1" });
const stop = () => Promise.race([server.close(), sleep(3_000)]).then(() => supervisor.stop());
process.on("SIGINT", stop).on("SIGTERM", stop);
process.exit((await supervisor.closed()) ? 1 : 0);
