import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { MachineCalls } from "../../actors/shared/machine-calls.ts";
import { beginCommand, endCommand } from "../../machine/command-clock.ts";
import { importDefaultClass, mayNeedPreloads } from "../../machine/load.ts";
import { replaceTime } from "../../machine/replace-clocks.ts";
import { performance, wallNow } from "../../timers.ts";
import { type ObjectClass, readClass } from "../object-class.ts";
import { isObject } from "../values/format.ts";
import { InstanceRunner } from "./instance-runner.ts";
import type { Outcome } from "./runner.ts";
import {
  NO_CALL,
  type RunnerData,
  type RunnerReply,
  type RunnerRequest,
  type SentDescription,
} from "./thread-protocol.ts";
import { sendThrown } from "./thrown.ts";

// The thread for a class that was passed as a module: loads the class, then serves a `ThreadRunner`.

async function main({ module, argument, calls: memory, leftOut }: RunnerData, app: MessagePort): Promise<void> {
  const calls = new MachineCalls(memory, 0);
  const reply = (message: RunnerReply) => app.postMessage(message);
  let loaded: ObjectClass;
  try {
    replaceTime();
    calls.enter("load", NO_CALL);
    loaded = readClass(await importDefaultClass(module, leftOut));
  } catch (error) {
    reply({ isLoaded: false, failure: sendThrown(error), mayNeedPreloads: mayNeedPreloads(error) });
    return;
  } finally {
    calls.leave();
  }
  let time = 0;
  const enter = <Result>(position: number, code: () => Result): Result => {
    time = Math.max(time, wallNow());
    calls.enter("apply", position);
    beginCommand({ index: 0, time });
    try {
      return code();
    } finally {
      endCommand();
      calls.leave();
    }
  };
  const runner = new InstanceRunner({ class: loaded, argument, now: performance.now, enter });
  app.on("message", (request: RunnerRequest) => {
    try {
      const result = serve(runner, loaded, request);
      calls.enter("none", NO_CALL);
      reply({ isLoaded: runner.isLoaded, result });
    } catch (error) {
      reply({ isLoaded: runner.isLoaded, failure: sendThrown(error), mayNeedPreloads: false });
    }
  });
}

function serve(runner: InstanceRunner, { methods, reads, classes }: ObjectClass, request: RunnerRequest): unknown {
  switch (request[0]) {
    case "describe":
      return { methods: [...methods.keys()], reads, hasClasses: classes.size > 0 } satisfies SentDescription;
    case "load":
      return runner.load(request[1], request[2]);
    case "patch":
      return runner.patch(request[1]);
    case "run": {
      const batch = runner.run(request[1]);
      return { ...batch, outcomes: batch.outcomes.map(sendOutcome) };
    }
    case "peek":
      return runner.peek(request[1]).map(sendOutcome);
    default:
      return runner[request[0]]();
  }
}

function sendOutcome(outcome: Outcome): Outcome {
  return isObject(outcome) && "thrown" in outcome ? { thrown: sendThrown(outcome.thrown) } : outcome;
}

if (parentPort !== null) await main(workerData as RunnerData, parentPort);
