import { expect, it } from "vitest";
import { RaftError } from "../../src/base/errors/errors.ts";
import { warnOnce } from "../../src/base/errors/warn-once.ts";

it("passes each message on once, and no more than 100", () => {
  const messages: string[] = [];
  const warn = warnOnce(({ message }) => messages.push(message));
  for (let at = 0; at < 400; at++) warn(new RaftError("ERR_MACHINE_MODULE", String(at >> 1)));
  expect(messages).toEqual(Array.from({ length: 100 }, (_, at) => String(at)));
});
