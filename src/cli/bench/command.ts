import { BENCHES } from "../../tools/bench/benches.ts";
import type { Bench } from "../../tools/bench/harness/bench.ts";
import { withRouting } from "../../tools/bench/harness/routing.ts";
import { namesMaps } from "../../tools/bench/own-machine/modules.ts";
import { ownMachine } from "../../tools/bench/own-machine.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { runCommand } from "./command-line.ts";

const DESCRIPTION = `Measures flotilla and the limits of this machine.

Without a name all benchmarks run, which takes hours, or minutes with --quick.
With a module it measures your own state machine instead:
  flotilla bench --machine ./machine.ts --commands ./commands.ts
  flotilla bench latency reads failover --machine ./machine.ts --commands ./commands.ts`;

const OWN_MACHINE = withRouting(ownMachine);
const ALL = [...BENCHES, OWN_MACHINE];
const VIRTUAL = ALL.filter(({ options }) => "virtual" in options);

/** The subcommand `bench`. @returns the exit code. @throws UsageError */
export function bench(args: string[]): Promise<number> {
  return runCommand(
    { name: "flotilla bench", description: DESCRIPTION, positionals: "[name...]", benches: ALL, select },
    args,
  );
}

/** The benchmarks with these names, or else the usual ones. @throws UsageError for an unknown name or a stray flag. */
function select(names: readonly string[], flags: Readonly<Record<string, string>>) {
  for (const name of names) {
    if (ALL.some((bench) => bench.name === name)) continue;
    throw new UsageError(`there is no benchmark "${name}"; there are ${ALL.map((one) => one.name).join(", ")}`);
  }
  const hasModule = flags["machine"] !== undefined && !namesMaps(flags["machine"]);
  const isVirtual = "virtual" in flags;
  const usual = usualBenches(hasModule || "commands" in flags, isVirtual);
  const chosen = names.length === 0 ? usual : ALL.filter(({ name }) => names.includes(name));
  if (isVirtual) checkVirtual(chosen);
  const stray = ["commands", "machine-options", "fill"].find((flag) => flag in flags);
  if (stray === undefined || hasModule || chosen.includes(OWN_MACHINE)) return { benches: chosen };
  const advice = "it needs a module in --machine, and the benchmark machine, latency, reads or failover";
  throw new UsageError(`--${stray} is not an option of ${chosen.map(({ name }) => name).join(", ")} here: ${advice}`);
}

/** The benchmarks that run if none is named. */
function usualBenches(isOwnMachine: boolean, isVirtual: boolean): readonly Bench[] {
  if (isVirtual) return VIRTUAL.filter(({ options }) => !isOwnMachine || "commands" in options);
  return isOwnMachine ? [OWN_MACHINE] : BENCHES;
}

/** @throws UsageError unless all these benchmarks run in virtual time. */
function checkVirtual(chosen: readonly Bench[]): void {
  const real = chosen.find((bench) => !VIRTUAL.includes(bench));
  if (real === undefined) return;
  const names = VIRTUAL.map(({ name }) => name).join(", ");
  throw new UsageError(
    `--virtual is not an option of ${real.name}, since the work that it measures costs no virtual time. These have it: ${names}`,
  );
}
