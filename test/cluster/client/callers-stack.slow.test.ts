import { afterAll, beforeAll, expect, test } from "vitest";
import { RaftError, Supervisor } from "../../../src/index.ts";
import { builtUrl } from "../../built/compiled.ts";

let supervisor: Supervisor;
beforeAll(async () => {
  const machine = new URL("test/fixtures/refusing-machine.js", builtUrl());
  supervisor = await Supervisor.start({ peers: 1, durability: "process", machine });
});
afterAll(() => supervisor.stop());

test.each<[string, () => Promise<unknown>]>([
  ["propose", () => supervisor.propose(-1)],
  ["query", () => supervisor.query(-1)],
  ["a peer's propose", async () => (await supervisor.leader()).propose(-1)],
  ["a session's propose", () => supervisor.session().propose(-1)],
  ["a session's query", () => supervisor.session().query(-1)],
  ["a session's read", () => supervisor.session().read(-1)],
])("the machine's error from %s has the caller's stack, and its cause the machine's", async (_, call) => {
  async function innerCaller() {
    await call();
  }
  async function outerCaller() {
    await innerCaller();
  }
  const error = await outerCaller().catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(RaftError);
  expect(error).toMatchObject({
    code: "ERR_MACHINE_THREW",
    stack: expect.stringMatching(/^RaftError: .*-1 is negative\n[\s\S]*innerCaller.*\n.*outerCaller/),
    cause: { stack: expect.stringMatching(/^Error: -1 is negative\n.*refuseNegative.*refusing-machine/) },
  });
});

test("a session's commands settle in order, whether or not the machine throws", async () => {
  const session = supervisor.session();
  const commands = [1, -2, 3, -4, 5];
  const settled: number[] = [];
  const settle = (command: number) => () => settled.push(command);
  await Promise.all(commands.map((command) => session.propose(command).then(settle(command), settle(command))));
  expect(settled).toEqual(commands);
});
