import { inChunks } from "../../../base/bytes/chunks.ts";
import { messageOf } from "../../../base/errors/thrown.ts";
import { performance } from "../../../timers.ts";
import type { Context } from "../context.ts";
import { classOf } from "../data/app.ts";
import { scopeIn } from "../data/index-search.ts";
import { csvLines } from "../data/lists/csv.ts";
import { mistakesOf } from "../data/lists/doubts.ts";
import { queryIn } from "../data/lists/query.ts";
import { sampleOf } from "../data/lists/read.ts";
import { summarize } from "../data/lists/summary.ts";
import { codeOf, HttpError, statusOf } from "../http/errors.ts";
import { required } from "../http/params.ts";

/** Without it, Excel reads the file in a legacy encoding. It also lets the response begin before the columns are known. */
const BYTE_ORDER_MARK = "\ufeff";

/** Every match of a filter as CSV. */
export async function download(context: Context): Promise<Response> {
  const since = performance.now();
  const info = classOf(context.app, required(context.params, "class"));
  const objects = context.app.objects(info.name);
  const params = new URLSearchParams([...context.params].filter(([name]) => name !== "sum" && name !== "by"));
  const query = queryIn(params, (await scopeIn(params, objects, info)).scope);
  if (query.paths.length > 0 && params.get("checked") !== objects.release()) {
    // A mistake can have a page only before the download begins. This release's list has checked its link, and may have read more.
    const search = { objects, info, query, sample: await sampleOf(objects), since };
    const mistakes = mistakesOf(search, await summarize(search));
    if (mistakes.length > 0) throw new HttpError(400, mistakes.join("\n"));
  }
  const body = streamOf(context, info.name, (signal) => csvLines(objects, info, query, signal));
  const headers = { "Content-Type": "text/csv; charset=utf-8", "Content-Disposition": attachment(`${info.name}.csv`) };
  return new Response(body, { headers });
}

/** RFC 6266. */
function attachment(name: string): string {
  const encoded = encodeURIComponent(name).replace(/['()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16)}`);
  return `attachment; filename="${name.replace(/[^\w.$-]/g, "_")}"; filename*=UTF-8''${encoded}`;
}

/** A stream that reads only when its consumer does, so a response that is dropped, as for HEAD, holds nothing. */
function streamOf(
  { app, by }: Context,
  className: string,
  linesOf: (signal: AbortSignal) => AsyncIterable<string>,
): ReadableStream<Uint8Array> {
  const cancelled = new AbortController();
  const subject = `dashboard: download ${JSON.stringify({ class: className })} by ${JSON.stringify(by)}`;
  const fields = { action: "download", by, class: className };
  let lines = 0;
  async function* counted() {
    for await (const line of linesOf(cancelled.signal)) {
      lines++;
      yield line;
    }
  }
  const logEnd = (level: "info" | "warn", end: string, details = {}) => {
    const rows = Math.max(0, lines - 1);
    app.log(level, `${subject} ${end} after ${rows} rows`, { ...fields, rows, ...details });
  };
  async function* chunks() {
    // A process that is killed during the download must have left a record.
    app.log("info", `${subject} has begun`, fields);
    let isDone = false;
    try {
      yield BYTE_ORDER_MARK;
      yield* inChunks(counted());
      isDone = true;
    } catch (error) {
      if (cancelled.signal.aborted) return;
      // The error's message may quote values.
      logEnd("warn", "has failed", { status: statusOf(error), code: codeOf(error) });
      // A proxy may turn a broken connection into a proper end. The open quote makes a parser refuse the file.
      yield `"INCOMPLETE: the download has failed. ${messageOf(error).replaceAll('"', "'")}`;
      throw error;
    } finally {
      if (isDone || cancelled.signal.aborted) logEnd("info", isDone ? "is done" : "was cancelled");
    }
  }
  const source = chunks();
  return new ReadableStream(
    {
      async pull(controller) {
        const { done, value } = await source.next();
        if (cancelled.signal.aborted) return;
        if (done) controller.close();
        else controller.enqueue(Buffer.from(value));
      },
      async cancel() {
        cancelled.abort();
        await source.return();
      },
    },
    { highWaterMark: 0 },
  );
}
