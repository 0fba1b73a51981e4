import Fastify from "fastify";
import { expect, test } from "vitest";
import { RaftError } from "../../../src/base/errors/errors.ts";
import { logWarning } from "../../../src/cluster/monitoring/logger.ts";

test("a logger of pino gets the message and the error", () => {
  const lines: unknown[] = [];
  const { log } = Fastify({ logger: { stream: { write: (line: string) => void lines.push(JSON.parse(line)) } } });
  logWarning(log.child({ app: "shop" }), new RaftError("ERR_TIMEOUT", "100%s late"));
  expect(lines).toMatchObject([{ level: 40, app: "shop", msg: "100%s late", err: { code: "ERR_TIMEOUT" } }]);
});
