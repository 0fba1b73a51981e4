import { describe, expect, test } from "vitest";
import { Sandbox } from "../../../../src/tools/lab/grader/sandbox.ts";
import type { Environment, RequestVoteReply, SolutionClass } from "../../../../src/tools/testing/lab-solution.ts";

const VOTE = { term: 1, candidateId: 1, lastLogIndex: 0, lastLogTerm: 0 };
const GRANTED = { term: 1, voteGranted: true };

type Handler = (env: Environment, crash: () => void) => RequestVoteReply;

/** Asks a peer for its vote, with a handler that crashes it midway. @returns all that has happened after the crash. */
async function afterCrashIn(handler: Handler) {
  let reply: RequestVoteReply | undefined;
  const run = async (sandbox: Sandbox) => {
    sandbox.start(0);
    void sandbox.call(1, 0, "requestVote", VOTE).then((answer) => (reply = answer));
    await sandbox.sleep(1_000);
  };
  const sandbox = new Sandbox({ name: "Crash", title: "a crash in a handler", part: "3C", peers: 2, run }, 1);
  class Voter {
    readonly #env: Environment;
    constructor(env: Environment) {
      this.#env = env;
    }
    getState = () => ({ term: 0, isLeader: false });
    requestVote = () => handler(this.#env, () => sandbox.crash(0));
  }
  const failure = await sandbox.run(Voter as unknown as SolutionClass);
  const crash = sandbox.events.findIndex((event) => event.kind === "note" && event.text === "crashes");
  return { failure, reply, events: sandbox.events.slice(crash + 1).map(({ kind }) => kind) };
}

/** The only event is that the tester's request has been lost. */
const LOST = { failure: undefined, reply: undefined, events: ["answer"] };

describe("a peer that has crashed", () => {
  test("does not reply, save, apply, send or log", async () => {
    const outcome = await afterCrashIn((env, crash) => {
      crash();
      env.persister.save(Uint8Array.of(1));
      env.apply({ index: 1, command: "late" });
      void env.call(1, "requestVote", VOTE);
      console.log("late");
      return GRANTED;
    });
    expect(outcome).toEqual(LOST);
  });

  test("is not woken by its timers or by answers", async () => {
    const woken: string[] = [];
    const outcome = await afterCrashIn((env, crash) => {
      setTimeout(() => woken.push("timer"), 10);
      void env.call(1, "requestVote", VOTE).then(() => woken.push("answer"));
      crash();
      return GRANTED;
    });
    expect({ ...outcome, woken }).toEqual({ ...LOST, woken: [] });
  });

  test("does not fail the run by throwing", async () => {
    const outcome = await afterCrashIn((_, crash) => {
      crash();
      throw new Error("late");
    });
    expect(outcome).toEqual({ ...LOST, events: [] });
  });
});
