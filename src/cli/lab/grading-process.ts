import { messageOf } from "../../base/errors/thrown.ts";
import { enclose, onlyOwn } from "../../base/system/own-messages.ts";
import { type Files, LoadError, type Outcome } from "../../tools/lab/grader/run-all.ts";
import { listenForInterrupt } from "../interrupt.ts";
import { checkOutput } from "../output.ts";
import { type Graded, type RunOptions, runTests, testsOf } from "./run-tests.ts";

// The process that `runInChild` starts. It ends when its parent disconnects or dies.

export interface Request {
  readonly files: Files;
  readonly names: readonly string[];
  readonly options: RunOptions;
}

/** The outcomes of each test, or an error. `file` is set for a `LoadError`. */
export type Reply =
  { readonly runs: readonly Outcome[][] } | { readonly message: string; readonly file: LoadError["file"] | undefined };

const released = new AbortController();
process.once("disconnect", () => released.abort());
// Ctrl-C reaches the parent too, which then disconnects.
listenForInterrupt();
checkOutput();

async function perform({ files, names, options }: Request): Promise<void> {
  if (!process.connected) return;
  const send = (reply: Reply) => void process.send?.(enclose(reply), () => {});
  const graded = testsOf(files)
    .filter(({ name }) => names.includes(name))
    .map((test): Graded => ({ test, runs: [] }));
  try {
    await runTests(files, graded, options, released.signal);
    send({ runs: graded.map(({ runs }) => runs) });
  } catch (error) {
    send({ message: messageOf(error), file: error instanceof LoadError ? error.file : undefined });
  }
}

process.on("message", onlyOwn(perform));
