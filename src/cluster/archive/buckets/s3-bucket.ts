import { createHash } from "node:crypto";
import type * as Sdk from "@aws-sdk/client-s3";
import { unlessThrown } from "../../../base/errors/thrown.ts";
import { forgetAbort, whenAborted } from "../../../base/time/abort.ts";
import { clearTimeout, setTimeout } from "../../../timers.ts";
import type { Bucket } from "./bucket.ts";
import { bucketAborted, bucketFailure, isArchiveName, UnorderedListing } from "./bucket-rules.ts";
import { type Connection, connect, loadSdk } from "./s3-client.ts";
import { CHECK_ENDPOINT, explained, statusOf } from "./s3-errors.ts";

const SILENCE_MS = 10_000;
/** Files are deleted singly, this many at a time. Stores disagree on the checksum of a request for several, or lack it. */
const DELETES = 8;

type Send<Result> = (client: Sdk.S3Client, options: { abortSignal: AbortSignal }) => Promise<Result>;

/** An archive under a prefix in S3 or a compatible store. */
export class S3Bucket implements Bucket {
  readonly url: string;
  readonly trustMs = 60_000;
  readonly #sdk: typeof Sdk;
  readonly #bucket: string;
  /** Empty, or ends with a slash. */
  readonly #prefix: string;
  readonly #silenceMs: number;
  readonly #closed = new AbortController();
  #connection: Promise<Connection> | undefined;
  /** Whether the store accepts `If-None-Match`. Its first answer decides. */
  #acceptsConditions: boolean | undefined;

  /** @throws RaftError `ERR_ARCHIVE_FAILED` if the SDK is not installed. */
  constructor(url: string, silenceMs = SILENCE_MS) {
    const [bucket = "", ...folders] = url.slice("s3://".length).split("/");
    this.url = url;
    this.#sdk = loadSdk(url);
    this.#bucket = bucket;
    this.#prefix = folders.map((folder) => `${folder}/`).join("");
    this.#silenceMs = silenceMs;
  }

  get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#request(`read ${name}`, signal, async (client, options) => {
      return (await this.#read(client, name, options))?.bytes;
    });
  }

  create(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<boolean> {
    return this.#request(`write ${name}`, signal, async (client, options) => {
      // A bucket with Object Lock requires this hash. In FIPS mode, Node refuses to compute it.
      const ContentMD5 = unlessThrown(() => createHash("md5").update(bytes).digest("base64"));
      const put = async (IfNoneMatch: "*" | undefined) => {
        const input = { ...this.#object(name), Body: bytes, ContentMD5, IfNoneMatch };
        checkAnswer((await client.send(new this.#sdk.PutObjectCommand(input), options)).ETag !== undefined);
        return true;
      };
      if (this.#acceptsConditions === false) return put(undefined);
      try {
        const isCreated = await put("*").catch((error) => (statusOf(error) === 412 ? false : Promise.reject(error)));
        this.#acceptsConditions = true;
        return isCreated;
      } catch (error) {
        // A store that has not implemented the condition is used like one that ignores it, which the writer probes for.
        if (statusOf(error) !== 501 || this.#acceptsConditions) throw error;
        await put(undefined);
        this.#acceptsConditions ??= false;
        return true;
      }
    });
  }

  async *list(folder: string, after?: string, signal?: AbortSignal, wantsMore = () => true): AsyncIterable<string> {
    const Prefix = `${this.#prefix}${folder}/`;
    const input = { Bucket: this.#bucket, Prefix, Delimiter: "/", StartAfter: after ? Prefix + after : undefined };
    let last = after ?? "";
    let ContinuationToken: string | undefined;
    do {
      const command = new this.#sdk.ListObjectsV2Command({ ...input, ContinuationToken });
      const page = await this.#request(`list ${folder}/`, signal, async (client, options) => {
        const answer = await client.send(command, options);
        checkAnswer(answer.IsTruncated === false || Boolean(answer.NextContinuationToken));
        return answer;
      });
      const names = (page.Contents ?? []).map(({ Key = "" }) => Key.slice(Prefix.length)).filter(isArchiveName);
      // The whole page is checked first, since the caller may stop early.
      for (const name of names) {
        if (name <= last) throw this.#unordered(`${folder}/${last}`, `${folder}/${name}`);
        last = name;
      }
      yield* names;
      ContinuationToken = page.IsTruncated ? page.NextContinuationToken : undefined;
    } while (ContinuationToken !== undefined && wantsMore());
  }

  async delete(names: readonly string[], signal?: AbortSignal): Promise<void> {
    const deleteOne = (name: string) =>
      this.#request(`delete ${name}`, signal, async (client, options) => {
        await client.send(new this.#sdk.DeleteObjectCommand(this.#object(name)), options).catch((error: Error) => {
          if (error.name !== "NoSuchKey") throw error;
        });
      });
    for (let at = 0; at < names.length; at += DELETES) await Promise.all(names.slice(at, at + DELETES).map(deleteOne));
  }

  /** The `Date` header of an answer, which has whole seconds. */
  now(signal?: AbortSignal): Promise<number | undefined> {
    return this.#request("read the clock", signal, async (client, options) => {
      const command = new this.#sdk.ListObjectsV2Command({
        Bucket: this.#bucket,
        Prefix: `${this.#prefix}bases/`,
        MaxKeys: 1,
      });
      let date = "";
      command.middlewareStack.add(
        (next) => async (args) => {
          const result = await next(args);
          date = (result.response as { headers: Record<string, string> }).headers["date"] ?? "";
          return result;
        },
        { step: "deserialize" },
      );
      await client.send(command, options);
      return Date.parse(date) || undefined;
    });
  }

  createdAt(name: string, signal?: AbortSignal): Promise<number | undefined> {
    return this.#request(`read ${name}`, signal, async (client, options) => {
      return (await this.#read(client, name, options))?.createdAt;
    });
  }

  close(): void {
    this.#closed.abort(new Error("the archive was closed"));
    this.#connection?.then(
      ({ client }) => client.destroy(),
      () => undefined,
    );
  }

  async #read(client: Sdk.S3Client, name: string, options: { abortSignal: AbortSignal }) {
    try {
      const { Body, ETag, LastModified } = await client.send(
        new this.#sdk.GetObjectCommand(this.#object(name)),
        options,
      );
      const bytes = await Body?.transformToByteArray();
      checkAnswer(bytes !== undefined && ETag !== undefined);
      return { bytes, createdAt: LastModified?.getTime() };
    } catch (error) {
      // The status would not do: a missing bucket and a wrong endpoint have 404 too.
      if ((error as Error).name === "NoSuchKey") return undefined;
      throw error;
    }
  }

  #unordered(first: string, second: string): UnorderedListing {
    const problem = `the store of the archive ${this.url} does not list its files in order: ${second} follows ${first}`;
    const advice =
      "`rclone serve s3` and Amazon's directory buckets are such stores, and cannot hold an archive. Use a general " +
      "purpose bucket, another store, or a folder";
    return new UnorderedListing("ERR_ARCHIVE_FAILED", `${problem}. ${advice}`);
  }

  #object(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }

  /** Makes one attempt. It ends at once with the signal or with `close`, even while the SDK looks for credentials. */
  async #request<Result>(action: string, signal: AbortSignal | undefined, send: Send<Result>): Promise<Result> {
    const signals = [signal, this.#closed.signal];
    const attempt = new AbortController();
    const abort = () => attempt.abort();
    const ended = new Promise<never>((_, reject) => whenAborted(attempt.signal, () => reject(attempt.signal.reason)));
    for (const each of signals) whenAborted(each, abort);
    // The timeouts of a connection do not cover this search, which may run another program.
    const waitMs = 3 * this.#silenceMs;
    const timer = setTimeout(() => attempt.abort(new Error(`no credentials within ${waitMs / 1_000} s`)), waitMs);
    let connection: Connection | undefined;
    try {
      for (const each of signals) each?.throwIfAborted();
      connection = await Promise.race([this.#connect(), ended]);
      const { client } = connection;
      await Promise.race([client.config.credentials(), ended]);
      clearTimeout(timer);
      return await Promise.race([send(client, { abortSignal: attempt.signal }), ended]);
    } catch (error) {
      const aborted = signals.find((each) => each?.aborted);
      if (aborted !== undefined) throw bucketAborted(this.url, aborted);
      const cause = connection?.failed(error) ?? explained(error, []);
      throw bucketFailure(this.url, action, cause.message, cause);
    } finally {
      clearTimeout(timer);
      for (const each of signals) forgetAbort(each, abort);
    }
  }

  #connect(): Promise<Connection> {
    this.#connection ??= connect(this.#sdk, this.#silenceMs).catch((error: unknown) => {
      this.#connection = undefined;
      throw error;
    });
    return this.#connection;
  }
}

/** A web server that answers every request with 200 must not pass for an empty archive, or for one that keeps files. */
function checkAnswer(isOfS3: boolean): void {
  if (!isOfS3) throw new Error(`the answer is not that of an S3 store. ${CHECK_ENDPOINT}`);
}
