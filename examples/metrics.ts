import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Supervisor, toPrometheus } from "flotilla";

// Serves the metrics of a cluster at http://127.0.0.1:9464/metrics, or at the port in the first argument.
const supervisor = await Supervisor.start({ peers: 3 });
await supervisor.propose({ op: "put", key: "greeting", value: "hello" });

const server = createServer((_request, response) => {
  supervisor.metrics().then(
    (metrics) => response.setHeader("content-type", "text/plain; version=0.0.4").end(toPrometheus(metrics)),
    (error) => response.writeHead(503).end(String(error)),
  );
});
server.listen(Number(process.argv[2] ?? 9464), "127.0.0.1", () => {
  console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}/metrics`);
});

process.on("SIGTERM", async () => {
  server.close();
  server.closeAllConnections();
  await supervisor.stop();
});
