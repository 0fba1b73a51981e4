import { expect, it } from "vitest";
import {
  INITIAL,
  type LifecycleInput,
  type LifecycleState,
  type Phase,
  transition,
} from "../../../../src/actors/supervision/peers/lifecycle-state.ts";
import { RaftError } from "../../../../src/base/errors/errors.ts";

const running = (phase: Phase) => ({ kind: "running", phase }) as const;
const crashing = (phase: Phase) => ({ kind: "crashing", phase }) as const;
const stopping = (phase: Phase) => ({ kind: "stopping", phase }) as const;
const progress = (phase: Phase) => ({ kind: "progress", phase }) as const;
const error = (code: RaftError["code"], cause?: unknown) => new RaftError(code, "as the test has it", { cause });
const blame = () => error("ERR_MACHINE_MODULE");
const exit = (error?: RaftError) => ({ kind: "exit", peer: "p1", code: 7, error, blame }) as const;
const systemError = (code: string) => error("ERR_STORAGE_FAILED", Object.assign(new Error(code), { code }));

const WITHOUT_THREAD: readonly LifecycleState[] = [
  INITIAL,
  { kind: "reloading", error: undefined },
  { kind: "crashed", error: undefined, requested: true },
  { kind: "failed", error: error("ERR_STORAGE_LOST"), requested: false },
];

it.each(WITHOUT_THREAD)("a peer that is $kind changes its state only when a thread is spawned", (state) => {
  expect(transition(state, { kind: "spawn" })).toEqual(running("opening"));
  expect(transition(state, { kind: "crash" })).toBe(state);
  expect(transition(state, { kind: "stop" })).toBe(state);
  expect(() => transition(state, exit())).toThrow("without a thread");
  expect(() => transition(state, progress("up"))).toThrow("without a thread");
});

it("a peer cannot have two threads", () => {
  expect(() => transition(stopping("up"), { kind: "spawn" })).toThrow("at most one thread");
});

it.each<[LifecycleState, LifecycleInput, LifecycleState]>([
  [running("opening"), progress("opened"), running("opened")],
  [running("opening"), progress("needs-preloads"), running("needs-preloads")],
  [crashing("opened"), progress("up"), crashing("up")],
  [stopping("opened"), progress("up"), stopping("up")],
  [running("up"), { kind: "crash" }, crashing("up")],
  [crashing("up"), { kind: "crash" }, crashing("up")],
  [stopping("up"), { kind: "crash" }, stopping("up")],
  [running("opening"), { kind: "stop" }, stopping("opening")],
  [crashing("up"), { kind: "stop" }, stopping("up")],
  [stopping("up"), { kind: "stop" }, stopping("up")],
])("%j and %j give %j", (state, input, next) => {
  expect(transition(state, input)).toEqual(next);
});

it.each<[LifecycleState, RaftError | undefined, LifecycleState["kind"], RaftError["code"] | undefined]>([
  [running("up"), undefined, "crashed", "ERR_STOPPED"],
  [running("up"), error("ERR_MACHINE_THREW"), "crashed", "ERR_MACHINE_THREW"],
  [running("up"), systemError("EACCES"), "crashed", "ERR_STORAGE_FAILED"],
  [running("up"), error("ERR_MACHINE_MODULE"), "failed", "ERR_MACHINE_MODULE"],
  [running("opened"), undefined, "crashed", "ERR_STOPPED"],
  [running("opened"), error("ERR_MACHINE_THREW"), "failed", "ERR_MACHINE_THREW"],
  [running("opening"), error("ERR_STORAGE_CORRUPT"), "failed", "ERR_STORAGE_CORRUPT"],
  [running("opening"), error("ERR_STORAGE_FULL"), "crashed", "ERR_STORAGE_FULL"],
  [running("opening"), systemError("EACCES"), "failed", "ERR_STORAGE_FAILED"],
  [running("opening"), systemError("EIO"), "crashed", "ERR_STORAGE_FAILED"],
  // An unexplained exit before the state machine has loaded is blamed on the preloads.
  [running("opening"), undefined, "failed", "ERR_MACHINE_MODULE"],
  [running("needs-preloads"), error("ERR_MACHINE_MODULE"), "reloading", "ERR_MACHINE_MODULE"],
  [crashing("up"), undefined, "crashed", undefined],
  [crashing("opening"), undefined, "crashed", undefined],
  [crashing("needs-preloads"), error("ERR_MACHINE_MODULE"), "failed", "ERR_MACHINE_MODULE"],
  [stopping("up"), undefined, "stopped", undefined],
  [stopping("needs-preloads"), error("ERR_MACHINE_MODULE"), "stopped", "ERR_MACHINE_MODULE"],
])("an exit from %j with %s leaves the peer %s, with %s", (state, reason, kind, code) => {
  const next = transition(state, exit(reason));
  expect([next.kind, next.error?.code]).toEqual([kind, code]);
  if ("requested" in next) expect(next.requested).toBe(state.kind === "crashing");
});
