import { inspect } from "node:util";
import { headlineOf } from "../../../../base/errors/thrown.ts";
import type { Entry } from "../../../../machine/clock/command-clock.ts";
import { decode } from "../../../../machine/codec/codec.ts";
import { inspectShort } from "../../inspect-short.ts";
import { mistakeIn } from "../../linearizability/custom-model.ts";
import type { Model } from "../../linearizability/model.ts";
import { Pulse } from "../pulse.ts";
import { atTime } from "../workload-clock.ts";
import { inLogOrder } from "./cause.ts";
import { decodeOutcome, describeInput, type Outcome } from "./outcome.ts";
import type { AskedQuery, LoggedCommand, Replay } from "./replay.ts";
import { Violation } from "./violation.ts";

/**
 * Checks all commands and queries against a model. Other checks show that the log's order is consistent with real time,
 * so this needs no search for a linearization, and covers the commands whose clients never got a reply.
 * @param replay a new one, which answers the queries as the replicas did.
 * @throws Violation
 */
export function checkModel(
  model: Model<unknown, unknown, unknown>,
  log: readonly LoggedCommand[],
  asked: readonly AskedQuery[],
  replay: Replay,
): void {
  const states = new Map<string | undefined, unknown>();
  const step = (kind: "command" | "query", { index, time }: Entry, encoded: Uint8Array, outcome: Outcome) => {
    Pulse.current.progress();
    const input = decode(encoded);
    const { result, threw } = decodeOutcome(outcome);
    const fields = threw?.fields && decode(threw.fields);
    const output = threw === undefined ? result : Object.assign(new Error(threw.message), { name: threw.name }, fields);
    const violation = (verdict: string) => {
      const call = `the ${kind} ${describeInput(encoded)} ${kind === "command" ? "of" : "after"} entry ${index}`;
      const details = fields === undefined ? "" : ` ${inspectShort(fields)}`;
      const did = threw === undefined ? `returned ${inspectShort(result)}` : `threw ${headlineOf(output)}${details}`;
      return new Violation("linearizability", `${call} ${did}, ${verdict}`, { kind, entry: index });
    };
    let before: unknown;
    let after: unknown;
    try {
      const partition = model.partition?.(input);
      before = states.has(partition) ? states.get(partition) : model.init();
      after = atTime(time, () => model.step(before, input, output));
      if (kind === "command") states.set(partition, after);
    } catch (error) {
      throw violation(`on which the model throws ${inspect(error)}`);
    }
    const mistake = mistakeIn(model, after);
    if (mistake !== undefined) throw violation(`and ${mistake}`);
    if (after === undefined) throw violation(`which the model does not allow in its state ${inspectShort(before)}`);
  };
  const commands = log.map((logged) => ({ index: logged.context.index, ...logged }));
  // The sort is stable, so a command precedes the queries that see it.
  for (const one of inLogOrder([...commands, ...asked])) {
    if ("at" in one) {
      const { index, query, at } = one;
      const { outcome, usesClockOrRandom } = replay.advanceTo(index).answer(one);
      // A model need not specify an answer that depends on a peer's own clock or random numbers.
      if (!usesClockOrRandom) step("query", { index, time: at.time }, query, outcome);
    } else step("command", one.context, one.command, one.outcome);
  }
}
