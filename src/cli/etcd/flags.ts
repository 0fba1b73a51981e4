import { UsageError } from "../../tools/text/usage-error.ts";
import { asPath, isFlag, withHome } from "../values.ts";
import { readConfigFile } from "./config.ts";
import { COMMAND_LINE_ONLY, FLAGS, type Flag, type HONOURED, type OtherFlags } from "./flag-table.ts";
import { goBoolean } from "./go-syntax.ts";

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

const isSetting = (name: string) => FLAGS.has(name) && !Object.hasOwn(COMMAND_LINE_ONLY, name);
const VARIABLES = new Map(
  [...FLAGS.keys()].filter(isSetting).map((name) => [`ETCD_${name.toUpperCase().replaceAll("-", "_")}`, name]),
);
/** Variables that belong to etcd's images and binary, and are not flags. */
const OTHER_VARIABLES = ["ETCD_VERSION", "ETCD_UNSUPPORTED_ARCH"];
/** Variables that are meant as flotilla's own flags. Old clients of etcd have URLs in ETCD_PEERS. */
const OWN_VARIABLE = /^ETCD_(?:DIRECTORIES=|PEERS=\d+$)/;

/**
 * Parses the command line as etcd does. A missing flag is taken from the environment: `--data-dir` from
 * `ETCD_DATA_DIR`. With `--config-file` the file replaces both, except for flotilla's own flags.
 * @param warn called for each unknown variable or key, and for each ignored flag that has a warning.
 * @throws UsageError for an unknown or refused flag, an unusable file, or a flag that is not harmless to replace.
 */
export function parseFlags(args: readonly string[], environment: NodeJS.ProcessEnv, warn: Warn): EtcdFlags {
  const given = [...latestOf(fromCommandLine(args)).values()];
  const own = given.filter(({ name }) => !isSetting(name));
  const { help, version } = valuesOf(own, warn);
  if (help || version) return valuesOf(own, warn);
  const file = given.find(({ name }) => name === "config-file")?.text || environment["ETCD_CONFIG_FILE"];
  if (!file) return valuesOf([...fromEnvironment(environment, warn), ...given], warn);
  const path = expanded("config-file", file);
  const filed = fromFile(path, warn);
  const values = { ...valuesOf([...filed, ...own], warn), "config-file": path };
  // Service units and images set ETCD_DATA_DIR as a default for the file.
  const isDefault = ({ name }: Setting) => name === "data-dir" && values["data-dir"] !== undefined;
  checkReplaced([...fromEnvironment(environment, () => {}).filter((one) => !isDefault(one)), ...given], values, warn);
  return values;
}

/**
 * Checks the settings that the configuration file replaces. Whoever has given one expects it to apply.
 * @throws UsageError if one is refused anyway, or promises something that `values` do not.
 */
function checkReplaced(settings: readonly Setting[], values: EtcdFlags, warn: Warn): void {
  const wanted = valuesOf(settings, () => {});
  for (const { name, source } of latestOf(settings).values()) {
    const value = wanted[name as keyof EtcdFlags];
    if (value === undefined || value === values[name as keyof EtcdFlags]) continue;
    const problem = `${source} is "${value}", which is ignored beside --config-file`;
    if (FLAGS.get(name)?.harmless?.test(String(value))) warn(problem);
    else throw new UsageError(`${problem}: ${adviceFor(name, values)}`);
  }
}

/** A server that has run with this file has its keys where the file says, and would begin empty in another directory. */
function adviceFor(name: string, values: EtcdFlags): string {
  const advice = `move it into ${values["config-file"]}, or leave it out`;
  if (name !== "data-dir") return advice;
  const directory = values["data-dir"] ?? `${values.name}.etcd`;
  return `${advice}. With this file the keys are in ${directory}, and do not follow to another directory`;
}

/** Of several settings of one flag, the last one counts. */
function latestOf(settings: readonly Setting[]): Map<string, Setting> {
  return new Map(settings.map((setting) => [setting.name, setting]));
}

/** Applies the table to the settings. */
function valuesOf(settings: readonly Setting[], warn: Warn): EtcdFlags {
  const latest = latestOf(settings);
  const values: Record<string, string | boolean> = {};
  for (const [name, flag] of FLAGS) {
    const setting = latest.get(name);
    const text = setting?.text ?? flag.default;
    if (flag.help === undefined) {
      if (setting !== undefined) checkUnsupported(flag, setting, (other) => latest.get(other)?.text, warn);
    } else if (flag.value === undefined) values[name] = parseBoolean(setting?.source ?? name, text ?? "false");
    else if (text !== undefined && (text !== "" || flag.default || !isSetting(name))) values[name] = text;
  }
  return values as EtcdFlags;
}

function checkUnsupported(
  { when = isOn, refusal, warning }: Flag,
  { text, source }: Setting,
  other: OtherFlags,
  warn: Warn,
): void {
  if (!(when instanceof RegExp ? when.test(text.trim()) : when(text.trim(), other))) return;
  if (refusal !== undefined) throw new UsageError(`${source} is "${text}", which is not supported: ${refusal}`);
  if (warning !== undefined) warn(`${source} is not supported, and is ignored: ${warning}`);
}

function isOn(text: string): boolean {
  return text !== "" && goBoolean(text) !== false;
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
  const rest = args.at(-1) === "--" ? args.slice(0, -1) : [...args];
  const settings: Setting[] = [];
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    const [, name = "", joined] = FLAG.exec(arg === "-h" ? "--help" : arg) ?? [];
    const [flag, source] = [FLAGS.get(name), `--${name}`];
    // A value may be a password.
    if (flag === undefined) throw new UsageError(`unknown option '${arg.split("=")[0]}'`);
    let text: string;
    if (flag.value === undefined) text = String(flag.isRetired || parseBoolean(source, joined ?? "1"));
    else if (joined !== undefined) text = expanded(name, joined);
    else if (rest[0] === undefined || isFlag(rest[0])) throw new UsageError(`${source} needs a value: ${flag.value}`);
    else text = withPath(name, rest.shift() as string);
    settings.push({ name, text, source });
  }
  return settings;
}

/** An empty variable is unset, as in etcd. A warning leaves out the value, which may be a password. */
function fromEnvironment(environment: NodeJS.ProcessEnv, warn: Warn): Setting[] {
  return Object.entries(environment).flatMap(([source, text]) => {
    if (!text || !source.startsWith("ETCD_") || OTHER_VARIABLES.includes(source)) return [];
    const name = VARIABLES.get(source);
    if (name !== undefined) return { name, text: expanded(name, text), source };
    if (OWN_VARIABLE.test(`${source}=${text}`)) throw notEtcds(source);
    warn(`${source} is not a variable of etcd, and is ignored`);
    return [];
  });
}

/** Ignores unknown keys, as etcd does, but warns unless their value is false. */
function fromFile(file: string, warn: Warn): Setting[] {
  return [...readConfigFile(file)].flatMap(([name, text]) => {
    const source = `${file}: "${name}"`;
    if (isSetting(name)) return { name, text: expanded(name, text), source };
    if (FLAGS.get(name)?.value !== undefined) throw notEtcds(source);
    if (isOn(text)) warn(`${source} is not supported, and is ignored`);
    return [];
  });
}

function notEtcds(source: string): UsageError {
  return new UsageError(`${source} is not a setting of etcd: give it as a flag on the command line`);
}

/** A value as it would be read after `--name=`, where `~` is the home directory. */
function expanded(name: string, text: string): string {
  return withPath(name, withHome(text));
}

/** A flag that takes a path also takes a `file:` URL. */
function withPath(name: string, text: string): string {
  return name === "data-dir" || name.endsWith("-file") ? asPath(text) : text;
}
