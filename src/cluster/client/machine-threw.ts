import type { RaftError } from "../../base/errors/errors.ts";
import { withoutStack } from "../../base/errors/without-stack.ts";
import type { Thrown } from "../../machine/apply.ts";
import { decode } from "../../machine/codec/codec.ts";
import type { CallOptions } from "./call.ts";
import { callError } from "./call-errors.ts";

/** The error of a call for which the state machine threw. A command counts as applied then. */
export function machineThrew(kind: CallOptions["kind"], threw: Thrown): RaftError {
  if (threw.refusal !== undefined) {
    const { code, outcome } = threw.refusal;
    return callError(code, threw.message, { outcome });
  }
  const cause = withoutStack(() => new Error(threw.message));
  cause.name = threw.name;
  if (threw.stack !== undefined) cause.stack = threw.stack;
  if (threw.fields !== undefined) Object.assign(cause, decode(threw.fields));
  const outcome = kind === "propose" ? "applied" : "not-applied";
  return callError("ERR_MACHINE_THREW", `the state machine threw ${threw.name}: ${threw.message}`, {
    outcome,
    cause,
  });
}
