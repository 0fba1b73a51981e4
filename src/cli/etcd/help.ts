import { Command } from "commander";
import { HELP_WIDTH } from "../declaration.ts";
import { FLAGS } from "./flag-table.ts";

const HONOURED = "etcd's flags, which can also be set in the environment, such as --data-dir in ETCD_DATA_DIR:";
const REFUSED = "These flags of etcd are refused, if they ask for what is described:";

/** The text of `flotilla etcd --help`. commander only lays it out, since it cannot parse Go's syntax. */
export function etcdHelp(): string {
  const command = new Command("flotilla etcd")
    .description("Serves etcd's v3 API on this machine, to any etcd client. The keys are stored in --data-dir.")
    .helpOption(false)
    .configureHelp({ helpWidth: HELP_WIDTH });
  const ignored: string[] = [];
  for (const [name, { value = "", default: usual, help, refusal }] of FLAGS) {
    const flags = `--${name} ${value}`.trimEnd();
    if (help !== undefined) command.optionsGroup(HONOURED).option(flags, usual ? `${help} (default: ${usual})` : help);
    else if (refusal !== undefined) command.optionsGroup(REFUSED).option(flags, refusal);
    else ignored.push(`--${name}`);
  }
  return `${command.helpInformation()}
These flags of etcd are accepted, and have no effect here:
${command.createHelp().boxWrap(ignored.join(", "), HELP_WIDTH)}

A member that crashes or fails is reported on stderr.

Exit codes: 0 stopped by SIGINT or SIGTERM, 1 it could not start or all members have failed, 2 wrong usage.
`;
}
