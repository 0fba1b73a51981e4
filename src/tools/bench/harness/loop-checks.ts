import { strictOptions } from "../../../base/options/option-names.ts";
import {
  FUNCTION,
  integerIn,
  numberIn,
  numberThat,
  optionType,
  required,
  SIGNAL,
} from "../../../base/options/option-types.ts";
import { parseStrictly } from "../../../base/options/parse-strictly.ts";

// What the loops accept.

/** A client or a session is refused: it may belong to a simulated cluster, whose clock it does not reveal. */
const CLUSTER = optionType("a cluster or an app that has started, or undefined for real time", (value) => {
  const { peers, stop } = Object(value);
  return value === undefined || Array.isArray(peers) || typeof stop === "function";
});
const SECONDS = numberIn("a finite number of seconds, 0 or more", 0, Number.MAX_VALUE);
const COMMON = { seconds: SECONDS, warmUp: SECONDS, signal: SIGNAL, during: FUNCTION, counter: FUNCTION };
const RATE = numberThat((rate) => rate > 0 && rate <= 1e7, "a number of calls a second, above 0 and up to 10 million");

const OPTIONS = {
  openLoop: strictOptions("openLoop: ", { rate: required(RATE), ...COMMON }),
  closedLoop: strictOptions("closedLoop: ", { outstanding: required(integerIn(1, 1e6)), ...COMMON }),
};

/** @throws RaftError `ERR_INVALID_OPTION` */
export function checkLoop(loop: keyof typeof OPTIONS, cluster: unknown, call: unknown, options: unknown): void {
  parseStrictly(CLUSTER, cluster, `${loop}: cluster`);
  parseStrictly(FUNCTION, call, `${loop}: call`);
  OPTIONS[loop].check(options);
}
