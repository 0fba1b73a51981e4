import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { RaftError, Supervisor } from "flotilla";
import { runAuctions, streamLot } from "./auction-house.ts";
import Auction from "./auction-machine.ts";

// An auction house with live updates, deadlines and mail. It continues where it was after a restart.
//
//   curl -X POST 'localhost:3000/vase?forMs=60000'
//   curl -N localhost:3000/vase
//   curl -X POST 'localhost:3000/vase?bidder=ada&cents=500'
const supervisor = await Supervisor.start({ machine: Auction, directory: "./data" });
const session = supervisor.session(); // A bid is applied exactly once, even if the leader crashes.

const server = createServer(async (request, response) => {
  try {
    const { pathname, searchParams } = new URL(request.url ?? "/", "http://localhost");
    const lot = decodeURIComponent(pathname.slice(1));
    if (request.method === "GET") {
      response.writeHead(200, { "content-type": "text/event-stream", "cache-control": "no-store" });
      return await streamLot(supervisor, lot, response);
    }
    const { bidder, cents, forMs } = Object.fromEntries(searchParams);
    await session.propose(bidder ? { bid: lot, bidder, cents: Number(cents) } : { open: lot, forMs: Number(forMs) });
    response.writeHead(204).end();
  } catch (error) {
    if (response.headersSent) return void response.end();
    const isUnavailable = error instanceof RaftError && error.code !== "ERR_MACHINE_THREW";
    response.writeHead(isUnavailable ? 503 : 400).end(`${(error as Error).message}\n`);
  }
});
server.listen(Number(process.env["PORT"] ?? 3000), "127.0.0.1", () => {
  console.log(`bid at http://127.0.0.1:${(server.address() as AddressInfo).port}`);
});

const stopping = new AbortController();
for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => stopping.abort());
await runAuctions(supervisor, async ({ to, text }) => console.log(`to ${to}: ${text}`), stopping.signal);
if (!stopping.signal.aborted) await once(stopping.signal, "abort");
server.close();
await supervisor.stop();
server.closeAllConnections();
