import { BENCHES } from "../tools/bench/benches.ts";
import { withRouting } from "../tools/bench/harness/routing.ts";
import { namesMaps } from "../tools/bench/own-machine/modules.ts";
import { ownMachine } from "../tools/bench/own-machine.ts";
import { UsageError } from "../tools/text/usage-error.ts";
import { runCommand } from "./bench-command.ts";

const DESCRIPTION = `Measures flotilla and the limits of this machine.

Without a name all benchmarks run, which takes hours, or minutes with --quick.
With a module it measures your own state machine instead:
  flotilla bench --machine ./machine.ts --commands ./commands.ts
  flotilla bench latency failover --machine ./machine.ts --commands ./commands.ts`;

const OWN_MACHINE = withRouting(ownMachine);
const ALL = [...BENCHES, OWN_MACHINE];

/** The subcommand `bench`. @returns the exit code. @throws UsageError */
export function bench(args: string[]): Promise<number> {
  return runCommand(
    { name: "flotilla bench", description: DESCRIPTION, positionals: "[name...]", benches: ALL, select },
    args,
  );
}

/** The benchmarks with these names, or else all that need no module, or the one for `--machine`. @throws UsageError for an unknown name. */
function select(names: readonly string[], flags: Readonly<Record<string, string>>) {
  for (const name of names) {
    if (ALL.some((bench) => bench.name === name)) continue;
    throw new UsageError(`there is no benchmark "${name}"; there are ${ALL.map((one) => one.name).join(", ")}`);
  }
  const hasModule = flags["machine"] !== undefined && !namesMaps(flags["machine"]);
  const usual = hasModule || "commands" in flags ? [OWN_MACHINE] : BENCHES;
  const chosen = names.length === 0 ? usual : ALL.filter(({ name }) => names.includes(name));
  const stray = ["commands", "machine-options", "fill"].find((flag) => flag in flags);
  if (stray === undefined || hasModule || chosen.includes(OWN_MACHINE)) return { benches: chosen };
  const advice = "it needs a module in --machine, and the benchmark machine, latency or failover";
  throw new UsageError(`--${stray} is not an option of ${chosen.map(({ name }) => name).join(", ")} here: ${advice}`);
}
