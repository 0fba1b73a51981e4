// How a command is declared with commander, and run. Only the modules of commands import this file, so that
// `flotilla --version` does not load commander.
import { Command, CommanderError } from "commander";
import { parseFlag } from "../tools/text/parsers.ts";
import { UsageError } from "../tools/text/usage-error.ts";
import { stdout } from "./output.ts";
import { isFlag, withHome } from "./values.ts";

/** The columns at which a help text wraps. */
export const HELP_WIDTH = 120;

/**
 * Begins the declaration of a command, to which the caller adds arguments and options. It serves one run.
 * @param name as it is typed, such as "flotilla backup".
 * @param details the end of the help, with the exit codes. It is printed as it is.
 */
export function declareCommand(name: string, description: string, details: string): Command {
  return new Command(name)
    .description(description)
    .helpOption("-h, --help", "this text")
    .addHelpText("after", `\n${details}`)
    .configureHelp({ helpWidth: HELP_WIDTH })
    .configureOutput({ writeOut: (text) => stdout.write(text), outputError: () => {} })
    .exitOverride();
}

/**
 * Parses `args`, and calls `action` with the options' values and the arguments' texts. `--help` prints the help instead.
 * @returns the exit code.
 * @throws UsageError for a mistake in `args`; what `action` throws.
 */
export async function runDeclared<Values extends object>(
  command: Command,
  args: readonly string[],
  action: (values: Values, positionals: string[]) => number | Promise<number>,
): Promise<number> {
  for (const option of command.options) {
    const { parseArg } = option;
    if (parseArg === undefined) continue;
    option.argParser((text, previous) => parseFlag(option.name(), text, () => parseArg(text, previous)));
  }
  const end = args.includes("--") ? args.indexOf("--") : args.length;
  refuseForgottenValues(command, args.slice(0, end));
  try {
    command.parse([...args.slice(0, end).map(withHomeInValue), ...args.slice(end)], { from: "user" });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode === 0) return 0;
    throw new UsageError(error.message.replace(/^error: /, ""));
  }
  return action(command.opts() as Values, command.args);
}

/** commander takes any word as a value, so `--export --overwrite` would write a file of that name. */
function refuseForgottenValues({ options }: Command, args: readonly string[]): void {
  for (const [at, arg] of args.entries()) {
    const next = args[at + 1] ?? "";
    if (!isFlag(next) || !options.some(({ long, required }) => required && long === arg)) continue;
    throw new UsageError(`${arg} needs a value, but is followed by "${next}". If that is the value: ${arg}=${next}`);
  }
}

/** Shells expand `~` only at the start of an argument, and not in `--directory=~/data`. */
function withHomeInValue(arg: string): string {
  return arg.replace(/(?<=^--[a-z-]+=).*/s, withHome);
}
