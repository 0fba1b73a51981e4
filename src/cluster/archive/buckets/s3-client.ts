import type { IncomingMessage } from "node:http";
import { createRequire } from "node:module";
import type * as Sdk from "@aws-sdk/client-s3";
import { RaftError } from "../../../base/errors/errors.ts";
import { messageOf, unlessThrown } from "../../../base/errors/thrown.ts";
import { ownModule } from "../../../home.ts";
import { hasProxy, secretsOf } from "./proxy.ts";
import { explained, statusOf } from "./s3-errors.ts";
import { Transport } from "./s3-transport.ts";

// Loads and configures the AWS SDK. It is the client that finds every kind of credentials, including those of roles.

const PACKAGE = "@aws-sdk/client-s3";
/** The region that stores without regions expect or accept. */
const DEFAULT_REGION = "us-east-1";
/** The statuses with which stores refuse credentials. The names of their errors differ. */
const REFUSALS = [400, 401, 403];

/** A client of the SDK, with what its user needs after a failure. */
export interface Connection {
  readonly client: Sdk.S3Client;
  /** Takes note of a failed request. @returns its error, as `explained` gives it. */
  failed(error: unknown): Error;
}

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
export async function connect(sdk: typeof Sdk, silenceMs: number): Promise<Connection> {
  const standard = new sdk.S3Client({}).config;
  const endpoint = await standard.serviceConfiguredEndpoint?.();
  if (endpoint !== undefined) checkEndpoint(endpoint);
  const transport = new Transport(sdk, silenceMs);
  let credentials: ReturnType<typeof standard.credentialDefaultProvider> | undefined;
  /** Those of the latest credentials, and of the ones before, with which a request may still be in flight. */
  let secrets: (string | undefined)[] = [];
  const client = new sdk.S3Client({
    region: await regionOf(standard.region, endpoint !== undefined),
    // Few other stores have a host name for each bucket.
    forcePathStyle: endpoint !== undefined && variable("AWS_S3_FORCE_PATH_STYLE")?.toLowerCase() !== "false",
    maxAttempts: 1,
    // Several stores reject the newer checksums. The signature covers a body's hash, and each file has its own checksum.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    requestHandler: transport,
    // Node.js writes the headers of such a request before a proxy's agent can rewrite them.
    ...(hasProxy() && { expectContinueHeader: false }),
    credentialDefaultProvider: (init) => async (options) => {
      // The SDK would read each file once for the life of the thread, and reach single sign-on without the proxy.
      const settings = { ...init, ignoreCache: true, clientConfig: { requestHandler: transport } };
      credentials ??= standard.credentialDefaultProvider(settings);
      const found = await credentials(options);
      const latest = [found.sessionToken, found.secretAccessKey, found.accessKeyId];
      if (latest.some((secret, at) => secret !== secrets[at]))
        secrets = [...latest, ...secrets.slice(0, latest.length)];
      return found;
    },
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
  function failed(error: unknown): Error {
    // The SDK renews only credentials whose expiry it knows, which those in a file lack.
    if (REFUSALS.includes(statusOf(error) ?? 0)) credentials = undefined;
    const { proxy } = transport;
    return explained(error, [...secrets, ...(proxy === undefined ? [] : secretsOf(proxy))], proxy?.origin);
  }
  return { client, failed };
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

/** The message does not quote the endpoint, which may have a password. */
function checkEndpoint(endpoint: string): void {
  const url = unlessThrown(() => new URL(endpoint));
  if (url !== undefined && /^https?:$/.test(url.protocol) && url.username + url.password + url.search === "") return;
  throw new Error(
    "the endpoint must begin with https:// or http://, and have neither credentials nor a query. Correct " +
      "AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL or the profile's endpoint_url",
  );
}
