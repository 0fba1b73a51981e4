import { statSync } from "node:fs";
import { homedir } from "node:os";
import { resolve } from "node:path";
import { RaftError } from "../../base/errors/errors.ts";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { invalidOption } from "../../base/options/invalid-option.ts";
import { isUrl, pathOfUrl } from "../../base/options/local-path.ts";

const EXPECTED = "s3://bucket/prefix, or the path or file: URL of a folder";
const ENDPOINT = "For a store other than AWS, set AWS_ENDPOINT_URL to its address";

const S3 = /^s3:\/*/i;
const FILE = /^file:/i;
/** What was meant as a URL: one of any scheme, also in quotes or without its colon, or an ARN. `C://` is a drive. */
const OTHER_URL = /^["']?([a-z][a-z\d+.-]+:\/\/|s3\/\/|arn:aws)/i;

/**
 * The canonical form of an archive's location: `s3://bucket`, `s3://bucket/prefix`, or an absolute path. A prefix in a
 * string is taken literally, as by the AWS CLI. A leading `~` is the home directory.
 * @param name the option's name, for messages. They never quote a part of a URL that could be a secret.
 * @throws RaftError `ERR_INVALID_OPTION`
 */
export function archiveUrl(name: string, input: string | URL): string {
  const text = textOf(input);
  if (text === undefined && typeof input === "object" && input !== null) throw refusal(name, "an object");
  if (text === undefined || text === "" || text.includes("\0")) throw invalidOption(name, EXPECTED, input);
  if (S3.test(text)) return s3Url(name, text.replace(S3, ""), typeof input !== "string");
  if (OTHER_URL.test(text) && !FILE.test(text)) {
    const start = OTHER_URL.exec(text)?.[0] ?? "";
    const advice = /^["']/.test(start) ? "Remove the quotes" : `${ENDPOINT}, and write s3://bucket/prefix here`;
    throw refusal(name, `a URL that begins with ${start}`, advice);
  }
  const path = pathOf(text);
  if (path === undefined) throw refusal(name, "a file: URL that names no local path", "Write file:///absolute/path");
  return path;
}

/** Whether the source of a restore means an archive, and not a backup: a folder, or a URL that names no regular file. */
export function isArchiveSource(source: unknown): source is string | URL {
  const text = textOf(source);
  if (text === undefined || text === "") return false;
  // The name of a backup is taken literally.
  const paths = [typeof source === "string" ? source : undefined, pathOf(text)];
  const [stats] = paths.flatMap((path) => (path === undefined ? [] : (unlessThrown(() => statSync(path)) ?? [])));
  if (stats !== undefined) return stats.isDirectory();
  return S3.test(text) || FILE.test(text) || OTHER_URL.test(text);
}

function textOf(input: unknown): string | undefined {
  const text = isUrl(input) ? input.href : input;
  return typeof text === "string" ? text.trim() : undefined;
}

function pathOf(text: string): string | undefined {
  const path = FILE.test(text) ? pathOfUrl(text) : text.replace(/^~(?=$|[/\\])/, () => homedir());
  return path === undefined ? undefined : resolve(path);
}

/** @param rest what follows the scheme. @param isEncoded whether it comes from a URL object, which escapes characters. */
function s3Url(name: string, rest: string, isEncoded: boolean): string {
  const [bucket = "", ...path] = rest.split("/");
  // A secret key may contain slashes, so its @ can come after the first one.
  if (/[:@]/.test(bucket) && rest.includes("@")) {
    throw refusal(name, "a URL with credentials", "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead");
  }
  if (bucket.includes(":")) throw refusal(name, "a URL with a port or a colon in the bucket's name", ENDPOINT);
  if (/[?#]/.test(rest)) {
    throw refusal(name, "a URL with ? or #", "Settings come from variables such as AWS_REGION and AWS_ENDPOINT_URL");
  }
  if (!/^[a-z\d][\w.-]*$/i.test(bucket)) {
    throw invalidOption(name, "a bucket's name of letters, digits, dots and hyphens after s3://", bucket);
  }
  const prefix = path.join("/");
  const decoded = isEncoded ? (unlessThrown(() => decodeURIComponent(prefix)) ?? prefix) : prefix;
  const parts = decoded.split("/").filter((part) => part !== "");
  if (parts.some((part) => /^\.\.?$|[\p{Cc}?#]/u.test(part))) {
    throw invalidOption(name, 'a prefix without ".", "..", "?", "#" and control characters', decoded);
  }
  return `s3://${[bucket, ...parts].join("/")}`;
}

function refusal(name: string, got: string, advice?: string): RaftError {
  const message = `${name}: expected ${EXPECTED}, got ${got}`;
  return new RaftError("ERR_INVALID_OPTION", advice === undefined ? message : `${message}. ${advice}`);
}
