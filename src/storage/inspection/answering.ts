import { on } from "node:events";
import { isOwn } from "../../base/system/own-messages.ts";
import { ownModule } from "../../home.ts";
import type { ReadableRecords } from "../tables/records.ts";

/** Names the code that answers questions about a store in the reading process. */
export interface AnswererSpec {
  /** One of flotilla's modules, as for `ownModule`. Its default export is an {@link OpenAnswerer}. */
  readonly module: string;
  /** Passed to that function, as a structured clone. */
  readonly options: unknown;
}

/** Answers questions about one view of a store. `ERR_STORAGE_CORRUPT` counts as a problem of the store. */
export interface Answerer {
  answer(question: unknown): unknown;
  close(): Promise<void>;
}

type OpenAnswerer = (records: ReadableRecords, options: unknown) => Promise<Answerer>;

/** Answers the questions of the parent process, one at a time, until it has no more. @throws what the answerer throws. */
export async function answerQuestions(
  records: ReadableRecords,
  { module, options }: AnswererSpec,
  send: (answer: unknown) => Promise<void>,
): Promise<void> {
  const { default: open }: { default: OpenAnswerer } = await import(/* @vite-ignore */ ownModule(module).href);
  const messages = on(process, "message");
  await send(undefined);
  const answerer = await open(records, options);
  try {
    for await (const [received] of messages) {
      if (!isOwn(received)) continue;
      const { question } = received.flotilla as { readonly question: unknown };
      if (question === undefined) return;
      await send(answerer.answer(question));
    }
  } finally {
    await answerer.close();
  }
}
