import { homedir } from "node:os";
import { expect, test } from "vitest";
import { flotilla } from "../../src/cli/commands.ts";
import { declareCommand, runDeclared } from "../../src/cli/declaration.ts";
import { repeated } from "../../src/cli/values.ts";
import { UsageError } from "../../src/tools/text/usage-error.ts";

test.each([
  [[], "a command is missing"],
  [["--", "demo"], "a command is missing"],
  [["dmeo"], "unknown command 'dmeo'"],
  [["toString"], "unknown command 'toString'"],
  [["--verbose"], "unknown option '--verbose'"],
  [["demo", "--secnods", "3"], "unknown option '--secnods'"],
  [["demo", "fast"], "too many arguments"],
  [["restore", "copy", "new", "--at"], "option '--at <time>' argument missing"],
  [["restore", "copy", "new", "--at", "--take-over"], '--at needs a value, but is followed by "--take-over"'],
  [["demo", "--seconds", "long"], '--seconds: expected a number from 1 to 3600, got "long"'],
  [["demo", "--seconds", ""], '--seconds: expected a number from 1 to 3600, got ""'],
  [["demo", "--clients", "0"], '--clients: expected a number from 1 to 1000, got "0"'],
  [["demo", "--seed", "1.5"], '--seed: expected a whole number, got "1.5"'],
  [["demo", "--seed", "10,000"], 'got "10,000"'],
  [["demo", "--seed", "10.000"], '--seed: expected a whole number, got "10.000"'],
])("%j is wrong usage, and the message says why", async (args, message) => {
  const error = await flotilla(args).catch((reason: unknown) => reason);
  expect(error).toBeInstanceOf(UsageError);
  expect((error as UsageError).message).toContain(message);
});

/** The values of `--value`, followed by the arguments. */
async function parsed(...args: string[]): Promise<string[]> {
  const command = declareCommand("test", "", "").argument("[word...]").option("--value <text>", "", repeated(String));
  let texts: string[] = [];
  await runDeclared<{ value?: string[] }>(command, args, ({ value = [] }, words) => {
    texts = [...value, ...words];
    return 0;
  });
  return texts;
}

test("~ means the home directory in places where shells do not replace it", async () => {
  expect(await parsed("--value=~/data", "--value=~")).toEqual([`${homedir()}/data`, homedir()]);
  // Here the shell has replaced ~ if it should.
  expect(await parsed("--value", "~/data", "--value=~other/data")).toEqual(["~/data", "~other/data"]);
});

test("a value may be a hyphen, a negative number, or anything after =", async () => {
  expect(await parsed("--value", "-", "--value", "-5", "--value=--help")).toEqual(["-", "-5", "--help"]);
});

test("what follows -- is taken as it is", async () => {
  const words = ["--value", "--help", "--value=~"];
  expect(await parsed("--", ...words)).toEqual(words);
});
