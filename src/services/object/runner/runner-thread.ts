import { receiveMessageOnPort } from "node:worker_threads";
import { markLoading } from "../../../cluster/threads/loading-modules.ts";
import { MachineCalls } from "../../../cluster/threads/machine-calls.ts";
import { flushOutput } from "../../../cluster/threads/output.ts";
import type { Parent } from "../../../cluster/threads/parent.ts";
import { serveRuns } from "../../../cluster/threads/serve-runs.ts";
import type { ThreadReport } from "../../../cluster/threads/supervised-thread.ts";
import { beginCall, endCommand } from "../../../machine/clock/command-clock.ts";
import { methodReadings, replaceClocks } from "../../../machine/clock/replace-clocks.ts";
import { mayLoadOnRetry } from "../../../machine/loading/load.ts";
import { performance, wallNow as systemTime } from "../../../timers.ts";
import { type Catalog, describeClass } from "../classes/catalog.ts";
import { markOpen } from "../common/open-apps.ts";
import { importCatalog } from "./class-module.ts";
import { InstanceRunner } from "./instance-runner.ts";
import { hasThrown } from "./invoke.ts";
import type { Outcome, ReadNow } from "./runner.ts";
import {
  type Lookup,
  NO_ITEM,
  NO_REQUEST,
  type RunnerData,
  type RunnerReply,
  type RunnerRequest,
  type SentDescriptions,
} from "./thread-protocol.ts";
import { sendThrown } from "./thrown.ts";

// The thread for classes that were passed as a module: loads them, then serves a `ThreadRunner`.

async function main(data: RunnerData, app: Parent, onLoaded: () => void): Promise<void> {
  const { module, isMany, argument, cacheBytes, calls: memory, answers, leftOut } = data;
  const calls = new MachineCalls(memory, 0);
  const reply = (message: RunnerReply) => app.send(message);
  let catalog: Catalog;
  try {
    replaceClocks(methodReadings());
    calls.enter("load", NO_REQUEST);
    catalog = await markLoading(module, () => importCatalog(module, isMany, leftOut));
  } catch (error) {
    reply({ failure: sendThrown(error), mayLoadOnRetry: mayLoadOnRetry(error, leftOut) });
    return;
  } finally {
    calls.leave();
  }
  onLoaded();
  const wallNow = () => systemTime() + (data.wallOffset[0] as number);
  const enter = <Result>(position: number, code: () => Result, isSpeculative: boolean): Result => {
    calls.enter(isSpeculative ? "query" : "apply", position);
    beginCall({ index: 0, time: wallNow() });
    try {
      return code();
    } finally {
      endCommand();
      calls.leave();
    }
  };
  const readNow: ReadNow = (query) => {
    // The wait is not the method's time.
    const { call, index } = calls.current;
    calls.leave();
    Atomics.store(answers.word, 0, 0);
    app.send({ query } satisfies Lookup);
    while (Atomics.load(answers.word, 0) === 0) Atomics.wait(answers.word, 0, 0);
    calls.enter(call, index);
    return receiveMessageOnPort(answers.port)?.message;
  };
  const runner = new InstanceRunner({ catalog, argument, cacheBytes, now: performance.now, wallNow, enter });
  app.listen((request: RunnerRequest | { readonly kind: "stop" }) => {
    if ("kind" in request) return void flushOutput().then(() => app.send({ kind: "stopped" } satisfies ThreadReport));
    try {
      calls.enter("none", NO_ITEM);
      const result = serve(runner, catalog, request, readNow);
      calls.enter("none", NO_REQUEST);
      reply({ result });
    } catch (error) {
      reply({ failure: sendThrown(error), mayLoadOnRetry: false });
    }
  });
}

function serve(runner: InstanceRunner, catalog: Catalog, request: RunnerRequest, readNow: ReadNow): unknown {
  switch (request[0]) {
    case "describe":
      return new Map(
        Array.from(catalog, ([name, loaded]) => {
          const { classes, sample: _, ...description } = describeClass(name, loaded);
          return [name, { ...description, hasClasses: classes.size > 0 }];
        }),
      ) satisfies SentDescriptions;
    case "update":
      return runner.update(request[1]);
    case "run": {
      const batch = runner.run(request[1], { readNow });
      return { ...batch, outcomes: batch.outcomes.map(sendOutcome) };
    }
    case "uncached":
      return runner.uncached(request[1]);
    case "peek":
      return runner.peek(request[1], request[2]).map(([at, outcome, ms]) => [at, sendOutcome(outcome), ms]);
    case "runAside": {
      const aside = runner.runAside(request[1], { readNow });
      return { ...aside, outcomes: aside.outcomes.map(sendOutcome) };
    }
    default:
      return runner[request[0]]();
  }
}

function sendOutcome(outcome: Outcome): Outcome {
  return hasThrown(outcome) ? { thrown: sendThrown(outcome.thrown) } : outcome;
}

serveRuns((data: RunnerData, app) => {
  let markClosed: (() => void) | undefined;
  void main(data, app, () => (markClosed = markOpen()));
  return () => {
    markClosed?.();
    data.answers.port.close();
    return true;
  };
});
