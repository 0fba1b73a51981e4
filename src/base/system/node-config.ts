import { readFileSync } from "node:fs";
import { decodeText } from "../bytes/decode-text.ts";

// Node's configuration file. Node.js applies its flags without listing them in `process.execArgv`, and a thread with
// flags of its own gets none of them, so flotilla reads the file again.

const FLAG = /^--(?:experimental-(?:default-)?)?config-file(?:=(.*))?$/s;

/** The path of the configuration file that these flags name, if any. */
export function configFileOf(execArgv: readonly string[]): string | undefined {
  const at = execArgv.findIndex((word) => FLAG.test(word));
  const flag = execArgv[at];
  if (flag === undefined) return undefined;
  const next = execArgv[at + 1];
  return FLAG.exec(flag)?.[1] ?? (next === undefined || next.startsWith("-") ? "node.config.json" : next);
}

type Options = Readonly<Record<string, unknown>>;

interface Config {
  readonly nodeOptions?: Options;
  readonly permission?: Options;
  readonly configs?: readonly { readonly nodeVersion: number; readonly config: Config }[];
}

/**
 * The flags that a configuration file gives, as on the command line.
 * @param major the version of Node.js, which selects one of several configurations.
 * @param isRestricted whether the permission model is on. The section `permission` turns it on.
 * @throws if the file cannot be read or parsed.
 */
export function flagsInConfig(path: string, major: number, isRestricted: boolean): string[] {
  const file: Config = JSON.parse(decodeText(readFileSync(path)));
  const ofVersion = file.configs?.find(({ nodeVersion }) => nodeVersion === major)?.config;
  const { nodeOptions, permission } = ofVersion ?? file;
  const permissions = isRestricted && permission && { permission: true, ...permission };
  return [nodeOptions, permissions].flatMap((options) =>
    Object.entries(options || {}).flatMap(([name, value]) => {
      if (value === false) return [`--no-${name}`];
      return value === true ? [`--${name}`] : [value].flat().map((item) => `--${name}=${item}`);
    }),
  );
}
