import { Writable } from "node:stream";
import type { WritableStream } from "node:stream/web";
import { isError } from "../../base/errors/thrown.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";

/**
 * Wraps a web stream, or the writable side of a web transform, and returns any other stream as it is. `pipeline` cannot
 * write to a web stream twice, since it keeps the lock. With `Writable.fromWeb`, an abort would wait for a pending
 * write, which may never end.
 * @throws RaftError `ERR_INVALID_OPTION` for something that is only like a stream, such as a file handle.
 */
export function asNodeStream(target: Writable | WritableStream): Writable {
  const web: unknown = "getWriter" in target ? target : target.writable;
  if (!("getWriter" in Object(web))) {
    if ("on" in target && "destroy" in target) return target;
    const expected = "a path or a writable stream, such as createWriteStream() of a file handle";
    throw invalidOption("target", expected, target.constructor?.name);
  }
  const writer = (web as WritableStream).getWriter();
  const settle = (promise: Promise<void>, done: (error?: Error) => void) =>
    void promise.then(
      () => done(),
      (reason: unknown) => done(errorOf(reason)),
    );
  const wrapped = new Writable({
    write: (chunk, _encoding, done) => settle(writer.write(chunk), done),
    final: (done) => settle(writer.close(), done),
    destroy(error, done) {
      // An abort waits for a pending write, which may never end.
      if (error !== null) writer.abort(error).catch(() => {});
      done(error);
    },
  });
  // The stream may fail between two pipelines. The next one then rejects with that error.
  return wrapped.on("error", () => {});
}

/** A web stream may fail with any value, and its reader may cancel it without one. */
function errorOf(reason: unknown): Error {
  if (isError(reason)) return reason;
  return new Error(reason === undefined ? "the stream was cancelled" : `the stream has failed: ${String(reason)}`);
}
