import { createReadStream } from "node:fs";
import { readFile, stat, writeFile } from "node:fs/promises";
import { addAbortSignal, type Readable } from "node:stream";
import { inspect } from "node:util";
import { RaftError } from "../base/errors/errors.ts";
import { unlessThrown } from "../base/errors/thrown.ts";
import { PRIVATE_FILE } from "../base/system/private-modes.ts";
import type { KeyValueOperation } from "../tools/testing/history-file/operation.ts";
import { MAX_TEXT_BYTES, tooLong } from "../tools/testing/history-file/text.ts";
import { readHistory } from "../tools/testing/history-lines.ts";
import { toJsonText } from "../tools/testing/json-text.ts";
import { type CheckResult, checkLinearizable } from "../tools/testing/linearizability/check.ts";
import { explain } from "../tools/testing/linearizability/explain.ts";
import { beginningWith, keyValueModel } from "../tools/testing/linearizability/key-value.ts";
import { drawHistory } from "../tools/testing/linearizability/picture.ts";
import { number } from "../tools/text/parsers.ts";
import { UsageError } from "../tools/text/usage-error.ts";
import { declareCommand, runDeclared } from "./declaration.ts";
import { interruptible } from "./interrupt.ts";
import { isAllWritten, stderr, stdout } from "./output.ts";
import { asPath } from "./values.ts";

const SUMMARY = "Checks whether a history of a key-value map is linearizable.";
const DETAILS = `The file has a JSON object for each call, or is Jepsen's history of registers. docs/runtime/checking.md describes the formats.
The first line of the output is one word: ok, illegal or undecided.

Exit codes: 0 ok, 1 illegal, 2 undecided, 3 wrong usage, an invalid file or no call that is ok, 130 interrupted.`;

const EXIT_CODES = { ok: 0, illegal: 1, undecided: 2 } as const;
/** The exit code for wrong usage, invalid files, and an "ok" that cannot be written. */
const NO_VERDICT = 3;

type Result = CheckResult<KeyValueOperation["input"], unknown>;

interface Values {
  readonly html?: string;
  readonly initial?: string;
  readonly timeout?: number;
  readonly json?: true;
}

/** The subcommand `check`. @returns the exit code. */
export async function check(args: string[]): Promise<number> {
  const command = declareCommand("flotilla check", SUMMARY, DETAILS)
    .argument("<history>", 'the file; "-" reads from stdin')
    .option("--html <file>", "draws the operations that are illegal, and those around them", asPath)
    .option("--initial <v>", "the JSON value that each key or register has at first, such as 0 (default: none)")
    .option("--timeout <s>", "stops as undecided after this many seconds (default: no limit)", number(0, 1e6))
    .option("--json", "prints the whole result as one JSON document after the first line");
  try {
    const code = await runDeclared(command, args, checkFile);
    return code !== 0 || (await isAllWritten()) ? code : NO_VERDICT;
  } catch (error) {
    const isExpected = error instanceof UsageError || error instanceof RaftError || isSystemError(error);
    stderr.write(`flotilla check: ${isExpected ? error.message : inspect(error)}\n`);
    if (error instanceof UsageError) stderr.write("Try: flotilla check --help\n");
    return NO_VERDICT;
  }
}

async function checkFile(values: Values, [history = ""]: string[]): Promise<number> {
  const file = asPath(history);
  const limit = values.timeout === undefined ? {} : { timeoutMs: 1_000 * values.timeout };
  // It has no parser in the declaration, since commander turns a parsed null into "".
  const initial = unlessThrown(() => JSON.parse(values.initial ?? "null"));
  if (initial === undefined)
    throw new UsageError(`--initial: expected JSON, such as 0 or '"a"', got ${inspect(values.initial)}`);

  return interruptible("flotilla check: ended early\n", async (signal) => {
    const { operations, isTimed } = readHistory(await readInput(file, signal));
    const result = await checkLinearizable(operations, beginningWith(keyValueModel, initial), { ...limit, signal });
    stdout.write(`${result.verdict}\n${values.json ? `${toJsonText(result, 2)}\n` : inText(result)}`);
    if (values.html !== undefined && result.verdict === "illegal") {
      await writeFile(values.html, drawHistory(result.violations, keyValueModel), { mode: PRIVATE_FILE });
    }
    if (!isTimed && result.verdict === "illegal") {
      stderr.write("flotilla check: the file has no timestamps: the values shown in ns are line numbers\n");
    }
    return EXIT_CODES[result.verdict];
  });
}

function inText(result: Result): string {
  const counts = `operations: ${result.operations}, keys: ${result.partitions}\n`;
  switch (result.verdict) {
    case "illegal":
      return `${counts}\n${result.violations.map((violation) => explain(violation, keyValueModel)).join("\n")}`;
    case "undecided": {
      const reasons = {
        time: "the time limit was reached",
        steps: "the step limit was reached",
        memory: "the memory limit was reached",
      };
      return counts + result.undecided.map(({ partition, reason }) => `${partition}: ${reasons[reason]}\n`).join("");
    }
    default:
      return counts;
  }
}

function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && "syscall" in error;
}

/**
 * Reads the bytes of a history from a file, or from stdin if `file` is "-".
 * @throws UsageError for a folder; RaftError `ERR_INVALID_HISTORY` if there are more bytes than can be checked, without
 * reading all of them; an AbortError when the signal is aborted.
 */
async function readInput(file: string, signal: AbortSignal): Promise<Uint8Array> {
  if (file === "-") return await collect(process.stdin, signal);
  const found = await stat(file);
  if (found.isDirectory()) {
    throw new UsageError(`check: "${file}" is a folder: name the file, such as history.edn in it`);
  }
  if (found.size > MAX_TEXT_BYTES) throw tooLong();
  // The size is known in advance only for a regular file, not for a pipe.
  return found.isFile() ? await readFile(file, { signal }) : await collect(createReadStream(file), signal);
}

async function collect(stream: Readable, signal: AbortSignal): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of addAbortSignal(signal, stream)) {
    size += chunk.length;
    if (size > MAX_TEXT_BYTES) throw tooLong();
    chunks.push(chunk);
  }
  return Buffer.concat(chunks, size);
}
