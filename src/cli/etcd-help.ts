import { FLAGS, type Flag } from "./etcd-flag-table.ts";

const WIDTH = 120;
/** The column at which the description of a flag begins. */
const COLUMN = 33;

/** Indents a text, and wraps it at its spaces. */
function wrapped(text: string, indent: number): string {
  const lines = text.match(new RegExp(`\\S.{0,${WIDTH - indent - 1}}(?= |$)`, "g")) ?? [];
  return lines.map((line) => " ".repeat(indent) + line).join("\n");
}

/** The flags that have this description, each followed by it. */
function described(description: "help" | "refusal"): string {
  const entryOf = ([name, flag]: [string, Flag]) => {
    if (flag[description] === undefined) return [];
    const head = `  --${name} ${flag.value ?? ""}`.trimEnd();
    const body = wrapped(flag[description] + (flag.default ? ` (default: ${flag.default})` : ""), COLUMN);
    return head.length < COLUMN - 1 ? head + body.slice(head.length) : `${head}\n${body}`;
  };
  return [...FLAGS].flatMap(entryOf).join("\n");
}

/** The text of `flotilla etcd --help`. */
export function etcdHelp(): string {
  const ignored = [...FLAGS].flatMap(([name, { help, refusal }]) => ((help ?? refusal) ? [] : `--${name}`));
  return `flotilla etcd: serves etcd's v3 API on this machine

Any etcd client can use it. The keys are stored in --data-dir, and survive a restart.

Options, which are etcd's flags:
${described("help")}

Flags can also be set in the environment: --data-dir as ETCD_DATA_DIR.

These flags of etcd are refused, if they ask for what is described:
${described("refusal")}

These flags of etcd are accepted, and have no effect here:
${wrapped(ignored.join(", "), 2)}

A member that crashes or fails is reported on stderr.

Exit codes: 0 stopped by SIGINT or SIGTERM, 1 it could not start or all members have failed, 2 wrong usage.
`;
}
