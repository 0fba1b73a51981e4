import { expect } from "vitest";
import type { EngineName } from "./engines.ts";
import type { Variant } from "./fixtures/machines.ts";
import {
  call,
  callUntilWarned,
  compareReplicas,
  count,
  countAtOnce,
  countUntilWarned,
  deployOver,
  failToReceive,
  hang,
  readBetweenCommands,
  readInApply,
  readInConstructor,
  readInMigrate,
  replay,
  type Script,
  sendSnapshot,
  snapshotAndRestart,
  snapshotTwice,
} from "./scripts.ts";

/** An outcome of one engine that differs on purpose. */
export interface Difference {
  /** The page of the manual, below `docs`, and its sentence that states the difference. */
  readonly page: string;
  readonly sentence: string;
  readonly outcome: object;
}

export interface Case {
  readonly machine: Variant;
  readonly script: Script;
  /** What the script observes on every engine, in the sense of `toMatchObject`. */
  readonly outcome: object;
  readonly except?: Partial<Record<EngineName, Difference>>;
  /** Whether `simulate` must find the mistake. */
  readonly isSimulated?: true;
  /** Whether every engine treats the machine as it treats a correct one. */
  readonly isUnnoticed?: true;
}

const saying = (text: string) => expect.stringContaining(text);
const error = (code: string, text: string) => ({ code, message: saying(text) });

const THROWN = { code: "ERR_MACHINE_THREW", cause: { code: "E_STOCK", message: "out of stock" } };
const OTHER_CODE = error("ERR_MACHINE_MODULE", "the options of the state machine have changed");
const HARMLESS = { count: 2, warnings: [], failures: [] };
const RESTORED = { ...HARMLESS, snapshot: { type: "snapshot" } };

function warns(machine: Variant, text: string): Case {
  return { machine, script: countUntilWarned, outcome: { ...HARMLESS, warnings: [error("ERR_MACHINE_MODULE", text)] } };
}

/** The cluster serves without a complaint, and `simulate` finds the mistake. */
function needsSimulation(machine: Variant): Case {
  const outcome = { warnings: [], failures: [] };
  return { machine, script: snapshotAndRestart, outcome, isSimulated: true, isUnnoticed: true };
}

/** The replica lives on, and the next start replays the log. */
function failsSnapshot(machine: Variant, text: string): Case {
  const snapshot = { type: "snapshot-failed", ...error("ERR_MACHINE_THREW", text) };
  return { machine, script: snapshotAndRestart, outcome: { ...HARMLESS, snapshot } };
}

/** The class is refused before it sees any data. */
function isRefused(machine: Variant, earlier: Variant, text: string): Case {
  const outcome = { failed: error("ERR_MACHINE_MODULE", text), count: 2 };
  return { machine, script: deployOver(earlier, "log"), outcome };
}

/** The machine fails to load the snapshot of an earlier release, which can still load it afterwards. */
function cannotLoad(machine: Variant, earlier: Variant, text: string): Case {
  const failed = { code: expect.stringMatching(/^ERR_MACHINE_(THREW|MODULE)$/), message: saying(text) };
  const attached = {
    page: "runtime/processes.md",
    sentence: "The new release runs `restore` and `migrate` only when it takes over",
    outcome: { failed: { code: "ERR_STOPPED", cause: failed }, count: 2 },
  };
  return { machine, script: deployOver(earlier, "snapshot"), outcome: { failed, count: 2 }, except: { attached } };
}

/** The cases for each mistake. "Mistakes" in docs/runtime/state-machines.md lists those that `simulate` must find. */
export const MISTAKES: Record<string, readonly Case[]> = {
  "the class lacks a required method": [
    isRefused("a misspelt restore", "a counter", "restor has no effect; did you mean restore?"),
    isRefused("a static restore", "a counter", "static restore has no effect"),
  ],
  "the class has an optional member that is misspelt or `static`": [
    warns("a misspelt prepareQuery", "did you mean prepareQuery?"),
    isRefused("a static version", "a counter", "static version has no effect"),
    isRefused("a misspelt migrate", "a durable counter", "did you mean migrate?"),
  ],
  "the class is durable and has a method of a machine in memory, or the reverse": [
    isRefused("a durable machine with snapshot", "a durable counter", "snapshot is never called"),
    isRefused("a machine in memory with opened", "a counter", "opened is never called"),
  ],
  "the class switches between durable and in memory": [
    cannotLoad("a durable counter", "a counter", "cannot switch"),
    cannotLoad("a counter", "a durable counter", "cannot switch"),
    {
      machine: "a durable counter",
      script: deployOver("a counter", "log"),
      outcome: { failed: OTHER_CODE, count: 2 },
      except: {
        attached: {
          page: "runtime/processes.md",
          sentence: "**With the same `version`**, changed code may attach",
          outcome: { failed: { code: "ERR_STOPPED", cause: OTHER_CODE }, count: 2 },
        },
      },
    },
  ],
  "`version` is not a whole number": [warns("version 1.5", "expected a whole number")],
  "`version` changes while the machine runs": [
    { machine: "a version that apply raises", script: replay, outcome: HARMLESS },
    { machine: "a version that apply raises", script: snapshotAndRestart, outcome: RESTORED },
  ],
  "`apply`, `query` return a promise, or a value that cannot be encoded": [
    {
      machine: "async methods",
      script: call,
      outcome: {
        command: error("ERR_MACHINE_THREW", "must be synchronous"),
        query: error("ERR_MACHINE_THREW", "must be synchronous"),
        failures: [],
      },
    },
    {
      machine: "methods that return a function",
      script: call,
      outcome: {
        command: error("ERR_MACHINE_THREW", "function"),
        query: error("ERR_MACHINE_THREW", "function"),
        failures: [],
      },
    },
  ],
  "`apply` is not deterministic": [
    {
      machine: "a result from node:crypto",
      script: compareReplicas,
      outcome: { second: "serves" },
      except: {
        hosts: {
          page: "etcd/hosts.md",
          sentence:
            "If two hosts return different results for a command, the one that joined later stops with `ERR_MACHINE_MODULE`.",
          outcome: { second: { code: "ERR_STOPPED", cause: { code: "ERR_MACHINE_MODULE" } } },
        },
      },
      isSimulated: true,
    },
    { machine: "a state from node:crypto", script: compareReplicas, outcome: { second: "serves" }, isSimulated: true },
  ],
  "`apply` returns a part of the state that changes later": [
    { machine: "a result that is the state", script: countAtOnce, outcome: [{ a: 1 }, { a: 2 }, { a: 3 }] },
  ],
  "`query` changes the state, or fills a cache that goes stale": [needsSimulation("a query that counts")],
  "`applyEncoded` disagrees with `apply`, keeps the bytes that it was passed, or changes the state and returns `undefined`":
    [needsSimulation("an applyEncoded that counts and returns undefined")],
  "`prepareQuery` changes an answer": [needsSimulation("a prepareQuery that deletes")],
  "`prepareQuery` throws, or is `async`": [
    { machine: "a prepareQuery that throws", script: count, outcome: HARMLESS },
    { machine: "an async prepareQuery", script: count, outcome: HARMLESS },
  ],
  "`snapshot` returns buffers that the state still uses, or reuses one buffer for all chunks": [
    { machine: "a buffer that changes after the snapshot", script: snapshotAndRestart, outcome: RESTORED },
    { machine: "one buffer for all chunks", script: snapshotAndRestart, outcome: RESTORED },
  ],
  "`snapshot` is a generator over the live state": [
    { machine: "a generator over the live state", script: snapshotAndRestart, outcome: RESTORED },
  ],
  "`snapshot` reads the live state despite `frozenView`, or omits a field": [
    needsSimulation("a frozenView that is not frozen"),
    needsSimulation("a snapshot without the counts"),
  ],
  "`snapshot` returns a promise, an async iterable, a string or anything else but bytes": [
    failsSnapshot("an async snapshot", "must be synchronous"),
    failsSnapshot("an async generator as snapshot", "must be synchronous"),
    failsSnapshot("a string as snapshot", "use Buffer.from(text)"),
  ],
  "`restore` returns a pending promise, or does not read its chunks exactly once": [
    cannotLoad("a restore that reads nothing", "a counter", "has left chunks unread"),
    cannotLoad("a restore that awaits", "a counter", "must be synchronous"),
    cannotLoad("a restore that reads twice", "a counter", "can be read only once"),
  ],
  "`restore` adds to the state, or decodes each chunk as text": [
    { machine: "a restore that adds", script: sendSnapshot, outcome: { count: 2, failures: [] } },
    { machine: "a restore that decodes each chunk", script: snapshotAndRestart, outcome: RESTORED },
  ],
  "`restore` expects a whole value in each chunk": [needsSimulation("a restore that parses each chunk")],
  "`beginRestore` throws, or is `async`": [
    { machine: "a beginRestore that throws", script: sendSnapshot, outcome: { count: 2, fallback: 1, failures: [] } },
    { machine: "an async beginRestore", script: sendSnapshot, outcome: { count: 2, fallback: 1, failures: [] } },
  ],
  "`beginRestore` disagrees with `restore`, adds to the old state, or changes the state before `finish`": [
    needsSimulation("a beginRestore that adds"),
    {
      machine: "a beginRestore that clears the state",
      script: sendSnapshot,
      outcome: { count: 2, failures: [] },
      isSimulated: true,
    },
  ],
  "`add`, `finish` return a pending promise": [
    {
      machine: "an add that awaits",
      script: failToReceive,
      outcome: {
        failed: error("ERR_MACHINE_THREW", "Restoration.add of the state machine returned a promise"),
        count: 2,
      },
    },
    {
      machine: "a finish that awaits",
      script: failToReceive,
      outcome: {
        failed: error("ERR_MACHINE_THREW", "Restoration.finish of the state machine returned a promise"),
        count: 2,
      },
    },
  ],
  "`migrate` returns a promise": [cannotLoad("an async migrate", "a durable counter", "must be synchronous")],
  "`opened` returns a promise": [warns("an async opened", "promise")],
  "`opened` does not rebuild a field that affects a result": [needsSimulation("an opened that resets a total")],
  "`put`, `delete` are called in `query` or `opened`, or after `apply` has returned": [
    {
      machine: "writes outside apply",
      script: call,
      outcome: {
        query: {
          thrown: [...Array(4).fill(saying("is not a function")), ...Array(2).fill(saying("after apply had returned"))],
          count: 1,
        },
      },
    },
  ],
  "`entries` gets a string, or a range with an unknown property or a wrong type": [
    {
      machine: "a string as range",
      script: call,
      outcome: { query: error("ERR_MACHINE_THREW", "an object with prefix") },
    },
    { machine: "a misspelt range", script: call, outcome: { query: error("ERR_MACHINE_THREW", "mean prefix?") } },
  ],
};

/** The cases for each row of "Errors" on that page. */
export const ERRORS: Record<string, readonly Case[]> = {
  "a call hangs, or runs out of memory": [
    { machine: "a slow snapshot", script: snapshotAndRestart, outcome: RESTORED },
    {
      machine: "an apply that hangs",
      script: hang,
      outcome: { outcome: "unknown", crash: error("ERR_MACHINE_STUCK", "apply()"), crashes: 3 },
    },
  ],
  "`apply` throws": [
    {
      machine: "an apply that throws after a change",
      script: call,
      outcome: { command: { ...THROWN, outcome: "applied" }, query: 1, failures: [] },
    },
    {
      machine: "a durable apply that throws after a change",
      script: call,
      outcome: { command: { ...THROWN, outcome: "applied" }, query: 0, failures: [] },
    },
  ],
  "`apply` overflows the stack": [
    {
      machine: "an apply that recurses without end",
      script: callUntilWarned,
      outcome: {
        command: { ...error("ERR_MACHINE_THREW", "call stack"), outcome: "applied" },
        warnings: [error("ERR_MACHINE_MODULE", "a stack overflow ended the command of entry")],
        failures: [],
      },
    },
  ],
  "`query` throws": [{ machine: "a query that throws", script: call, outcome: { query: THROWN, failures: [] } }],
  "`snapshot` throws": [
    failsSnapshot("a snapshot that throws", "out of stock"),
    failsSnapshot("a snapshot that throws after a chunk", "out of stock"),
    {
      machine: "a snapshot that throws once",
      script: snapshotTwice,
      outcome: { attempts: ["snapshot-failed", "snapshot"], failures: [] },
    },
  ],
  "`restore` throws": [cannotLoad("a restore that throws", "a counter", "out of stock")],
};

const CLOCKS_AND_RANDOM_NUMBERS: Record<string, readonly Case[]> = {
  "`apply` sees the time and the random numbers of its log entry": [
    {
      machine: "readings in apply",
      script: readInApply,
      outcome: {
        clocks: Array(3).fill("context.time"),
        times: Array(3).fill("the present"),
        neverDecreases: true,
        distinctNumbers: 9,
        isRepeated: true,
      },
    },
    {
      machine: "an apply that waits for the clock",
      script: call,
      outcome: { command: error("ERR_MACHINE_THREW", "may be read at most 1000000 times"), failures: [] },
    },
  ],
  "`performance.now()` counts from 1970 between commands too": [
    {
      machine: "performance.now in snapshot, restore and query",
      script: readBetweenCommands,
      outcome: { times: Array(4).fill("the present") },
    },
    { machine: "performance.now in opened", script: readBetweenCommands, outcome: { times: ["the present"] } },
  ],
  "the constructor sees the same on every replica and at every start": [
    {
      machine: "a reading in the constructor",
      script: readInConstructor,
      outcome: { clocks: ["the year 2000"], isRepeated: true },
    },
  ],
  "`migrate` sees the same on every replica": [
    { machine: "a reading in migrate", script: readInMigrate, outcome: { clocks: ["the present"], isRepeated: true } },
    {
      machine: "a reading in migrate, without appliesSince",
      script: readInMigrate,
      outcome: { clocks: ["the present"], isRepeated: true },
    },
  ],
};

export const CASES = Object.entries({ ...ERRORS, ...MISTAKES, ...CLOCKS_AND_RANDOM_NUMBERS }).flatMap(([rule, cases]) =>
  cases.map((one) => ({ rule, ...one })),
);
