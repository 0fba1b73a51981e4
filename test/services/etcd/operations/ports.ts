import { createServer } from "node:net";

/** Below the ports that the system assigns, so that nothing else is given a member's port while it is down. */
const FIRST_PORT = 12_000;
const PORTS = 20_000;
/** Test processes that run at the same time start far apart. */
let next = (process.pid * 997) % PORTS;

/** Finds `count` consecutive free ports on 127.0.0.1. @returns the first. */
export async function consecutivePorts(count: number): Promise<number> {
  for (;;) {
    const first = FIRST_PORT + next;
    next = (next + count) % PORTS;
    const free = await Promise.all(Array.from({ length: count }, (_, at) => isFree(first + at)));
    if (free.every(Boolean)) return first;
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().on("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}
