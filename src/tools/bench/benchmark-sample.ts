import { isObject } from "../../base/is-object.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { type Sample, withOutcomes } from "./harness/figures.ts";
import { Latencies } from "./harness/latencies.ts";
import type { OpenLoopRun } from "./harness/loops.ts";

/** Beside a loop's result, any other property is a figure of the user's. */
const OF_LOOPS: Readonly<Record<keyof OpenLoopRun, true>> = {
  figures: true,
  latencies: true,
  failures: true,
  failure: true,
  threw: true,
  firstThrown: true,
  isVirtual: true,
  span: true,
  done: true,
  applied: true,
  incidents: true,
  counted: true,
  lateness: true,
  unanswered: true,
  phases: true,
};

/** Converts what the `run` of a benchmark has returned. @throws RaftError `ERR_INVALID_OPTION` */
export function sampleFrom(returned: unknown): Sample & { readonly isVirtual: boolean } {
  if (!isObject(returned) || Symbol.iterator in returned) {
    const expected = 'the result of a loop, or figures such as { "start ms": 12 }';
    throw invalidOption("benchmark: the result of run", expected, returned, 0);
  }
  if (!isLoopRun(returned)) return { figures: checked(returned), isVirtual: false };
  const { figures, isVirtual } = returned;
  const own = Object.fromEntries(Object.entries(returned).filter(([name]) => !Object.hasOwn(OF_LOOPS, name)));
  return { ...withOutcomes(returned, checked({ ...figures, ...own })), isVirtual };
}

function isLoopRun(value: object): value is OpenLoopRun {
  return "figures" in value && "latencies" in value && value.latencies instanceof Latencies;
}

function checked(figures: object): Sample["figures"] {
  for (const [name, value] of Object.entries(figures)) {
    if (value === undefined || typeof value === "number") continue;
    throw invalidOption(`benchmark: the figure "${name}" that run returned`, "a number", value, 0);
  }
  return { ...figures };
}
