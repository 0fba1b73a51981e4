import { messageOf } from "../../../base/errors/thrown.ts";

// Explains the errors of the AWS SDK.

/** The properties of the SDK's errors that are used here. */
interface SdkError {
  readonly name?: string;
  readonly code?: string;
  readonly Region?: string;
  readonly Endpoint?: string;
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

const SET_REGION = "Set AWS_REGION to the bucket's region";

/** Advice by the error's name, code or HTTP status. The first match counts. */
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
  [/Redirect|AuthorizationHeaderMalformed|Region|LocationConstraint/, SET_REGION],
  [
    /EntityTooLarge|HTTP 413/,
    "The store, or a proxy before it, limits the size of a request's body. Raise that limit (client_max_body_size in " +
      "nginx) to 16 MB, or more if a single commit is larger",
  ],
  [/HTTP 407/, "Check the user and the password in the proxy's URL"],
  [/RequestTimeout|HTTP 408/, "The request has reached the store too slowly. Check the network"],
  [/SlowDown|HTTP 429/, "The store limits the rate of requests. If that lasts, raise everyMs"],
  [/InvalidObjectState/, "Restore the file from cold storage, and exclude the prefix from lifecycle rules"],
  [/StorageFull|Quota/, "Free some space, or lower retainMs"],
  [/CERT|UNABLE_TO_VERIFY/, "Check the store's certificate. NODE_EXTRA_CA_CERTS adds a private authority"],
  [/\bE(CONN|HOST|NET|NOTFOUND|AI_|PROTO)|TimeoutError/, "Check the network, and AWS_ENDPOINT_URL or AWS_REGION"],
];

/**
 * Replaces an error of the SDK, which has the request and the response, and with them tokens and signatures.
 * @param secrets are removed from the message, since a store may quote the request.
 * @param proxy the address of the proxy that was used.
 * @returns an error with only a name, a `code` and a message, which says what to do.
 */
export function explained(error: unknown, secrets: readonly (string | undefined)[], proxy?: string): Error {
  const { name = "Error", code, errors } = error as SdkError;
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
  const known = ADVICE.find(([pattern]) => pattern.test(`${name} ${code} HTTP ${status}`))?.[1];
  const region = known === SET_REGION || status === 301 || status === 307 ? regionIn(error as SdkError) : undefined;
  const advice = region === undefined ? known : `${SET_REGION}, ${region}`;
  const parts = [
    text.slice(0, 500) + (status === undefined ? "" : ` (${name}, HTTP ${status})`),
    proxy && `The request went through the proxy ${proxy}, which NO_PROXY can bypass`,
    advice ?? (isForeign ? CHECK_ENDPOINT : undefined),
  ];
  return Object.assign(new Error(parts.filter(Boolean).join(". ")), { name, code: code ?? name });
}

/** The region that an answer names. A temporary redirect may have it only in the host name that it leads to. */
function regionIn({ Region, Endpoint, $response }: SdkError): string | undefined {
  const headers = $response?.headers ?? {};
  const inHost = /\bs3[.-](?:dualstack\.)?([a-z]+(?:-[a-z]+)+-\d+)\./.exec(`${Endpoint} ${headers["location"]}`)?.[1];
  return headers["x-amz-bucket-region"] ?? Region ?? inHost;
}

/** A test server's secret can be as short as a part of a word. */
function wholeWord(text: string): RegExp {
  return new RegExp(`(?<![a-z])${text.replace(/[^\w]/g, "\\$&")}(?![a-z])`, "g");
}
