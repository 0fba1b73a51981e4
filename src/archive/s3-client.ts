import type { IncomingMessage } from "node:http";
import { createRequire } from "node:module";
import type * as Sdk from "@aws-sdk/client-s3";
import { RaftError } from "../base/errors.ts";
import { messageOf, unlessThrown } from "../base/thrown.ts";
import { ownModule } from "../home.ts";

// Loads and configures the AWS SDK, and explains its errors. It is the client that finds every kind of credentials,
// including those of roles, and renews them.

const PACKAGE = "@aws-sdk/client-s3";
/** Without it, the SDK warns on stderr that its later versions will need a later Node.js. */
const QUIET = "AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED";
/** The region that stores without regions expect or accept. */
const DEFAULT_REGION = "us-east-1";

/**
 * Loads the SDK from beside the installed package. Bundlers do not follow this, and so leave the SDK out of an app.
 * @throws RaftError `ERR_ARCHIVE_FAILED`
 */
export function loadSdk(url: string): typeof Sdk {
  try {
    return createRequire(ownModule("home"))(PACKAGE);
  } catch (cause) {
    const problem = `the archive ${url} needs the optional package ${PACKAGE}, which cannot be loaded`;
    const message = `${problem} (${messageOf(cause).split("\n")[0]}). Install it: npm install ${PACKAGE}`;
    throw new RaftError("ERR_ARCHIVE_FAILED", message, { cause });
  }
}

/**
 * Creates a client with the standard settings: the `AWS_*` variables and the files in `~/.aws`. It never retries.
 * @param silenceMs a request fails if its connection is silent for this long. The SDK may notice that 3 s late, and
 * in the middle of an upload Node.js waits twice as long.
 */
export async function createClient(sdk: typeof Sdk, silenceMs: number): Promise<Sdk.S3Client> {
  const standard = quietly(() => new sdk.S3Client({})).config;
  const endpoint = await standard.serviceConfiguredEndpoint?.();
  if (endpoint !== undefined) checkEndpoint(endpoint);
  // An idle connection is closed, before a router can forget it silently.
  const agent = { timeout: silenceMs };
  const client = new sdk.S3Client({
    region: await regionOf(standard.region, endpoint !== undefined),
    // Few other stores have a host name for each bucket.
    forcePathStyle: endpoint !== undefined && variable("AWS_S3_FORCE_PATH_STYLE")?.toLowerCase() !== "false",
    maxAttempts: 1,
    // Several stores reject the newer checksums. The signature covers a body's hash, and each file has its own checksum.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    requestHandler: { connectionTimeout: silenceMs, socketTimeout: silenceMs, httpAgent: agent, httpsAgent: agent },
  });
  client.middlewareStack.add(
    (next) => async (args) => {
      const result = await next(args);
      // MinIO closes the connection after it has refused a PUT, without announcing that. The next request would fail.
      const { statusCode, body } = result.response as { statusCode: number; body: IncomingMessage };
      if (statusCode >= 300 && (args.request as { method: string }).method === "PUT") {
        const { socket } = body;
        body.once("end", () => socket.destroy());
      }
      return result;
    },
    { step: "deserialize", priority: "low" },
  );
  return client;
}

/** @param standard reads the profile, and then asks EC2's metadata service, which takes a second where there is none. */
async function regionOf(standard: () => Promise<string>, hasEndpoint: boolean): Promise<string> {
  const named = variable("AWS_REGION") ?? variable("AWS_DEFAULT_REGION");
  if (named !== undefined) return named;
  const usesOnlyVariables = variable("AWS_ACCESS_KEY_ID") !== undefined && variable("AWS_PROFILE") === undefined;
  if (hasEndpoint && usesOnlyVariables) return DEFAULT_REGION;
  // If it is wrong, the store's answer names the right one.
  return standard().catch(() => DEFAULT_REGION);
}

function variable(name: string): string | undefined {
  return process.env[name]?.trim() || undefined;
}

function quietly<Result>(create: () => Result): Result {
  if (process.env[QUIET] !== undefined) return create();
  process.env[QUIET] = "true";
  try {
    return create();
  } finally {
    delete process.env[QUIET];
  }
}

/** The message does not quote the endpoint, which may have a password. */
function checkEndpoint(endpoint: string): void {
  const url = unlessThrown(() => new URL(endpoint));
  if (url !== undefined && /^https?:$/.test(url.protocol) && url.username + url.password + url.search === "") return;
  throw new Error(
    "the endpoint must begin with https:// or http://, and have neither credentials nor a query. Correct " +
      "AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or the profile's endpoint_url",
  );
}

/** The properties of the SDK's errors that are used here. */
interface SdkError {
  readonly name?: string;
  readonly code?: string;
  readonly errors?: readonly unknown[];
  readonly $metadata?: { readonly httpStatusCode?: number };
  readonly $response?: { readonly statusCode?: number; readonly headers?: Readonly<Record<string, string>> };
}

/** The HTTP status of the response that caused an error, if there was one. */
export function statusOf(error: unknown): number | undefined {
  const { $metadata, $response } = error as SdkError;
  return $metadata?.httpStatusCode ?? $response?.statusCode;
}

/** The advice for an answer that is not S3's. */
export const CHECK_ENDPOINT = "Check that AWS_ENDPOINT_URL is the address of the store's S3 API";

/** Advice by the error's name or code. The first match counts. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [/NoSuchBucket|InvalidBucketName/, "Create the bucket, or correct its name"],
  [/InvalidAccessKeyId|SignatureDoesNotMatch/, "Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"],
  [/ExpiredToken|InvalidToken/, "Renew the credentials, or correct AWS_SESSION_TOKEN"],
  [
    /CredentialsProviderError/,
    "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or AWS_PROFILE, or give the app a role",
  ],
  [
    /AccessDenied/,
    "Allow s3:ListBucket on the bucket, and s3:GetObject, s3:PutObject and s3:DeleteObject on the prefix",
  ],
  [/RequestTimeTooSkewed/, "Correct this machine's clock"],
  [/Redirect|AuthorizationHeaderMalformed|Region|LocationConstraint/, "Set AWS_REGION to the bucket's region"],
  [/InvalidObjectState/, "Restore the file from cold storage, and exclude the prefix from lifecycle rules"],
  [/StorageFull|Quota/, "Free some space, or lower retainMs"],
  [/CERT|UNABLE_TO_VERIFY/, "Check the store's certificate. NODE_EXTRA_CA_CERTS adds a private authority"],
  [/\bE(CONN|HOST|NET|NOTFOUND|AI_|PROTO)|TimeoutError/, "Check the network, and AWS_ENDPOINT_URL or AWS_REGION"],
];

/**
 * Replaces an error of the SDK, which has the request and the response, and with them tokens and signatures.
 * @param secrets are removed from the message, since a store may quote the request.
 * @returns an error with only a name, a `code` and a message, which says what to do.
 */
export function explained(error: unknown, secrets: readonly (string | undefined)[]): Error {
  const { name = "Error", code, errors, $response } = error as SdkError;
  const status = statusOf(error);
  // Node reports the failed connections to a host's addresses in an error without a message.
  const [line = ""] = (messageOf(error) || messageOf(errors?.[0] ?? name)).split("\n");
  // The command line of a credential_process may have a secret.
  let text = line.replace(/^Command failed.*/, "the profile's credential_process failed");
  text = text.replace("@smithy/node-http-handler - ", "").replace(" (configured by client requestHandler)", "");
  text = text.replace(/Signature=\w+/g, "Signature=***").replace(/\.$/, "");
  for (const secret of secrets) {
    if (secret) text = text.replace(wholeWord(secret), "***");
  }
  const isForeign =
    status !== undefined && status < 500 && code === undefined && /^(Error|Unknown|NotFound)/.test(name);
  const region = status === 301 || status === 400 ? $response?.headers?.["x-amz-bucket-region"] : undefined;
  const known = ADVICE.find(([pattern]) => pattern.test(`${name} ${code}`))?.[1];
  const advice = known?.includes("bucket's region") && region !== undefined ? `${known}, ${region}` : known;
  const parts = [
    text.slice(0, 500) + (status === undefined ? "" : ` (${name}, HTTP ${status})`),
    advice ?? (isForeign ? CHECK_ENDPOINT : undefined),
  ];
  return Object.assign(new Error(parts.filter(Boolean).join(". ")), { name, code: code ?? name });
}

/** A test server's secret can be as short as a part of a word. */
function wholeWord(text: string): RegExp {
  return new RegExp(`(?<![a-z])${text.replace(/[^\w]/g, "\\$&")}(?![a-z])`, "g");
}
