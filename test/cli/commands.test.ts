import { homedir } from "node:os";
import { expect, test } from "vitest";
import { flotilla } from "../../src/cli/commands.ts";
import { parseOptions, UsageError } from "../../src/cli/usage.ts";

test.each([
  [[], "a command is missing"],
  [["dmeo"], 'there is no command "dmeo"'],
  [["toString"], 'there is no command "toString"'],
  [["--verbose"], 'there is no option "--verbose"'],
  [["demo", "--secnods", "3"], "Unknown option '--secnods'"],
  [["demo", "fast"], "Unexpected argument 'fast'"],
  [["demo", "--seconds", "long"], '--seconds: expected a number from 1 to 3600, got "long"'],
  [["demo", "--seconds", ""], '--seconds: expected a number from 1 to 3600, got ""'],
  [["demo", "--clients", "0"], '--clients: expected a number from 1 to 1000, got "0"'],
  [["demo", "--seed", "1.5"], '--seed: expected a whole number, got "1.5"'],
  [["demo", "--seed", "10,000"], 'got "10,000": write digits alone, and a point before decimals'],
  [["demo", "--seed", "10 000"], 'got "10 000": write digits alone'],
  [["demo", "--seed", "10.000"], '--seed: "10.000" could be two numbers: write digits alone'],
  [["demo", "--seconds", "1,5"], 'got "1,5": write digits alone, and a point before decimals'],
  [["demo", "--seconds", "10_000"], '--seconds: expected a number from 1 to 3600, got "10_000": write digits'],
  [["demo", "—seconds", "3"], '"—seconds" begins with a dash that is not a hyphen: write --seconds'],
])("%j is wrong usage, and the message says why", async (args, message) => {
  const error = await flotilla(args).catch((reason: unknown) => reason);
  expect(error).toBeInstanceOf(UsageError);
  expect((error as UsageError).message).toContain(message);
});

test("~ means the home directory in places where shells do not replace it", () => {
  const parse = (...args: string[]) => parseOptions(args, { directory: { type: "string" } }).directory;
  expect(parse("--directory=~/data")).toBe(`${homedir()}/data`);
  expect(parse("--directory=~")).toBe(homedir());
  // Here the shell has replaced ~ if it should.
  expect(parse("--directory", "~/data")).toBe("~/data");
  expect(parse("--directory=~other/data")).toBe("~other/data");
});
