import { readConfigFile } from "./etcd-config.ts";
import { COMMAND_LINE_ONLY, FLAGS, type Flag, type HONOURED } from "./etcd-flag-table.ts";
import { goBoolean } from "./go-syntax.ts";
import { parseOptions, UsageError } from "./usage.ts";

type Honoured = typeof HONOURED & typeof COMMAND_LINE_ONLY;
type ValueOf<Entry> = Entry extends { value: string }
  ? string | (Entry extends { default: string } ? never : undefined)
  : boolean;

/** The values of the honoured flags. */
export type EtcdFlags = { readonly [Name in keyof Honoured]: ValueOf<Honoured[Name]> };

/** A value for a flag of the table. `source` names the flag, variable or key in messages. */
interface Setting {
  readonly name: string;
  readonly text: string;
  readonly source: string;
}

type Warn = (message: string) => void;

const OPTIONS = Object.fromEntries([...FLAGS.keys()].map((name) => [name, { type: "string" } as const]));
const isSetting = (name: string) => FLAGS.has(name) && !Object.hasOwn(COMMAND_LINE_ONLY, name);
const VARIABLES = new Map(
  [...FLAGS.keys()].filter(isSetting).map((name) => [`ETCD_${name.toUpperCase().replaceAll("-", "_")}`, name]),
);
/** Variables that belong to etcd's images and binary, and are not flags. */
const OTHER_VARIABLES = ["ETCD_VERSION", "ETCD_UNSUPPORTED_ARCH"];

/**
 * Parses the command line as etcd does. A missing flag is taken from the environment: `--data-dir` from
 * `ETCD_DATA_DIR`. With `--config-file` the file replaces both, except for flotilla's own flags.
 * @param warn called for each unknown variable or key, and for each ignored flag that has a warning.
 * @throws UsageError for an unknown or refused flag, or an unusable file.
 */
export function parseFlags(args: readonly string[], environment: NodeJS.ProcessEnv, warn: Warn): EtcdFlags {
  const given = fromCommandLine(args);
  const own = given.filter(({ name }) => !isSetting(name));
  const { help, version } = valuesOf(own, warn);
  if (help || version) return valuesOf(own, warn);
  const file = given.find(({ name }) => name === "config-file")?.text || environment["ETCD_CONFIG_FILE"];
  if (!file) return valuesOf([...fromEnvironment(environment, warn), ...given], warn);
  const path = expanded("config-file", file);
  return { ...valuesOf([...fromFile(path, warn), ...own], warn), "config-file": path };
}

/** Applies the table to the settings. Of several settings of one flag, the last one counts. */
function valuesOf(settings: readonly Setting[], warn: Warn): EtcdFlags {
  const latest = new Map(settings.map((setting) => [setting.name, setting]));
  const values: Record<string, string | boolean> = {};
  for (const [name, flag] of FLAGS) {
    const setting = latest.get(name);
    const text = setting?.text ?? flag.default;
    if (flag.help === undefined) {
      if (setting !== undefined) checkUnsupported(flag, setting, warn);
    } else if (flag.value === undefined) values[name] = parseBoolean(setting?.source ?? name, text ?? "false");
    else if (text !== undefined && (text !== "" || flag.default || !isSetting(name))) values[name] = text;
  }
  return values as EtcdFlags;
}

function checkUnsupported({ when, refusal, warning }: Flag, { text, source }: Setting, warn: Warn): void {
  if (!(when?.test(text.trim()) ?? (text !== "" && goBoolean(text) !== false))) return;
  if (refusal !== undefined) throw new UsageError(`${source} is "${text}", which is not supported: ${refusal}`);
  if (warning !== undefined) warn(`${source} is not supported, and is ignored: ${warning}`);
}

function parseBoolean(source: string, text: string): boolean {
  const value = goBoolean(text);
  if (value === undefined) throw new UsageError(`${source}: expected true or false, got "${text}"`);
  return value;
}

/** Matches a flag's name, and its value after `=`. */
const FLAG = /^--?([a-z][a-z0-9.-]*)(?:=(.*))?$/s;

/** Reads Go's syntax, which has `-name` for `--name`, `--pre-vote=false`, and values such as -1 after a space. */
function fromCommandLine(args: readonly string[]): Setting[] {
  const rest = [...args];
  const plain: string[] = [];
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    const [, name = "", text] = FLAG.exec(arg === "-h" ? "--help" : arg) ?? [];
    const flag = FLAGS.get(name);
    if (flag === undefined) plain.push(arg);
    else if (flag.value === undefined)
      plain.push(`--${name}=${flag.isRetired || parseBoolean(`--${name}`, text ?? "1")}`);
    else if (text !== undefined) plain.push(`--${name}=${text}`);
    else if (/^-[\d.]/.test(rest[0] ?? "")) plain.push(`--${name}=${rest.shift()}`);
    else plain.push(`--${name}`, ...rest.splice(0, 1));
  }
  return Object.entries(parseOptions(plain, OPTIONS)).map(([name, text = ""]) => ({ name, text, source: `--${name}` }));
}

/** An empty variable is unset, as in etcd. A warning leaves out the value, which may be a password. */
function fromEnvironment(environment: NodeJS.ProcessEnv, warn: Warn): Setting[] {
  return Object.entries(environment).flatMap(([source, text]) => {
    if (!text || !source.startsWith("ETCD_") || OTHER_VARIABLES.includes(source)) return [];
    const name = VARIABLES.get(source);
    if (name !== undefined) return { name, text: expanded(name, text), source };
    warn(`${source} is not a variable of etcd, and is ignored`);
    return [];
  });
}

/** Ignores unknown keys, as etcd does, but warns unless their value is false. */
function fromFile(file: string, warn: Warn): Setting[] {
  return [...readConfigFile(file)].flatMap(([name, text]) => {
    const source = `${file}: "${name}"`;
    if (isSetting(name)) return { name, text: expanded(name, text), source };
    if (goBoolean(text) !== false) warn(`${source} is not supported, and is ignored`);
    return [];
  });
}

/** A value as it would be read after `--name=`, where `~` is the home directory. */
function expanded(name: string, text: string): string {
  return parseOptions([`--${name}=${text}`], OPTIONS)[name] ?? text;
}
