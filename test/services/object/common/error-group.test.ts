import * as fc from "fast-check";
import { expect, test } from "vitest";
import { errorGroupOf } from "../../../../src/services/object/common/error-group.ts";

/** Each kind has its group, and messages that differ only in their details. */
const KINDS: [group: string, ...messages: string[]][] = [
  // Ids
  ["Error: no order *", "Error: no order 17", "Error: no order 404", "Error: no order 503"],
  [
    "Error: No such customer: '*'",
    "Error: No such customer: 'cus_NffrFeUfNV2Hib'",
    "Error: No such customer: 'cus_QxTbWzKpLmRsYd'",
  ],
  [
    "Error: job * is locked",
    "Error: job 550e8400-e29b-41d4-a716-446655440000 is locked",
    "Error: job 01ARZ3NDEKTSV4RRFFQ69G5FAV is locked",
  ],
  [
    'CastError: Cast to ObjectId failed for value "*"',
    'CastError: Cast to ObjectId failed for value "507f1f77bcf86cd79943901"',
    'CastError: Cast to ObjectId failed for value "17"',
  ],
  [
    "error: Key (id)=(*) already exists.",
    "error: Key (id)=(7) already exists.",
    "error: Key (id)=(500) already exists.",
  ],
  [
    "Error: deadlock: process * waits for ShareLock on transaction *",
    "Error: deadlock: process 412 waits for ShareLock on transaction 99817",
    "Error: deadlock: process 7 waits for ShareLock on transaction 503",
  ],
  [
    "SyntaxError: Unexpected end of JSON at position * (line * column *)",
    "SyntaxError: Unexpected end of JSON at position 500 (line 1 column 501)",
    "SyntaxError: Unexpected end of JSON at position 3 (line 2 column 1)",
  ],
  [
    "Error: the token expired at *",
    "Error: the token expired at 2027-01-01T10:00:00.000Z",
    "Error: the token expired at 2026-12-24 10:15",
  ],
  ["Error: unknown coupon code *", "Error: unknown coupon code 17", "Error: unknown coupon code 123"],
  ["Error: unknown barcode *", "Error: unknown barcode 17", "Error: unknown barcode 404"],
  // Addresses
  ["Error: mailbox is full: *", "Error: mailbox is full: user1@example.com", "Error: mailbox is full: ada@example.org"],
  ["Error: connect ECONNREFUSED *", "Error: connect ECONNREFUSED 10.0.0.7:5432", "Error: connect ECONNREFUSED ::1:443"],
  ["Error: connect ETIMEDOUT *", "Error: connect ETIMEDOUT 192.0.2.1:443", "Error: connect ETIMEDOUT 2001:db8::7:443"],
  [
    "Error: getaddrinfo ENOTFOUND *",
    "Error: getaddrinfo ENOTFOUND hooks.shop.example.com",
    "Error: getaddrinfo ENOTFOUND api.example.org",
  ],
  [
    "FetchError: request to * failed, reason: socket hang up",
    "FetchError: request to https://example.com/users/ada?status=503 failed, reason: socket hang up",
    "FetchError: request to http://example.org failed, reason: socket hang up",
  ],
  [
    "Error: The 'To' number * is not a valid phone number.",
    "Error: The 'To' number +15005550001 is not a valid phone number.",
    "Error: The 'To' number +49 151 234 is not a valid phone number.",
  ],
  // Status codes
  ["AxiosError: Request failed with status code 503", "AxiosError: Request failed with status code 503"],
  ["AxiosError: Request failed with status code 400", "AxiosError: Request failed with status code 400"],
  ["HTTPError: Response code 429 (Too Many Requests)", "HTTPError: Response code 429 (Too Many Requests)"],
  [
    "Error: HTTP 502 from *",
    "Error: HTTP 502 from https://example.com/a",
    "Error: HTTP 502 from https://example.com/b",
  ],
  ["Error: HTTP/* 504 Gateway Timeout", "Error: HTTP/1.1 504 Gateway Timeout", "Error: HTTP/2 504 Gateway Timeout"],
  ["Error: 503 for order *", "Error: 503 for order 1", "Error: 503 for order 400"],
  ["Error: 400 for order *", "Error: 400 for order 1", "Error: 400 for order 503"],
  ['Error: {"statusCode":402,"id":*}', 'Error: {"statusCode":402,"id":7}', 'Error: {"statusCode":402,"id":500}'],
  [
    "Error: Message failed: 550 * <*>: Recipient address rejected",
    "Error: Message failed: 550 5.1.1 <ada@example.com>: Recipient address rejected",
    "Error: Message failed: 550 5.1.1 <bo@example.com>: Recipient address rejected",
  ],
  ["Error: the webhook responded with 410.", "Error: the webhook responded with 410."],
  ["Error: ffmpeg exited with code 137", "Error: ffmpeg exited with code 137"],
  ["Error: ffmpeg exited with code 1", "Error: ffmpeg exited with code 1"],
  ["Error: the webhook responded 503", "Error: the webhook responded 503"],
  ["Error: its status was 400", "Error: its status was 400"],
  // Paths
  [
    "Error: ENOENT: no such file or directory, open '*'",
    "Error: ENOENT: no such file or directory, open '/data/ada/cv.pdf'",
    "Error: ENOENT: no such file or directory, open '/My Files/a b.doc'",
  ],
  [
    "Error: EPERM: operation not permitted, rename '*' -> '*'",
    "Error: EPERM: operation not permitted, rename 'C:\\Users\\ada\\a.tmp' -> 'C:\\Users\\ada\\a'",
    "Error: EPERM: operation not permitted, rename './b.tmp' -> './b'",
  ],
  [
    "NoSuchKey: * does not exist",
    "NoSuchKey: avatars/ada.png does not exist",
    "NoSuchKey: scans/bo/front does not exist",
  ],
  ["Error: GET * returned 404", "Error: GET /users/ada returned 404", "Error: GET /teams returned 404"],
  // Durations
  [
    "AxiosError: timeout of * exceeded",
    "AxiosError: timeout of 5000ms exceeded",
    "AxiosError: timeout of 500ms exceeded",
  ],
  [
    "TimeoutError: no answer after *",
    "TimeoutError: no answer after 503 ms",
    "TimeoutError: no answer after 1.5 s",
    "TimeoutError: no answer after 1m30s",
  ],
  [
    "RateLimitError: 429 try again in *",
    "RateLimitError: 429 try again in 1 minute",
    "RateLimitError: 429 try again in 20 Seconds",
  ],
  [
    "Error: * passed without a heartbeat",
    "Error: 500 ms passed without a heartbeat",
    "Error: 2 hours passed without a heartbeat",
  ],
  // Nothing to hide
  [
    "TypeError: Cannot read properties of undefined (reading 'total')",
    "TypeError: Cannot read properties of undefined (reading 'total')",
  ],
  ["S3Error: expected application/json, not text/html", "S3Error: expected application/json, not text/html"],
  [`Error: ${"x".repeat(193)}`, `Error: ${"x".repeat(300)}`],
];

test.each(KINDS)("the group %j has its messages, and itself", (group, ...messages) => {
  expect(new Set([group, ...messages].map(errorGroupOf))).toEqual(new Set([group]));
});

test("a group is short, well-formed, not blank, and its own group", () => {
  const signs = [
    ...` :*+=@.-_\n/\\'"7`,
    "::",
    "Error",
    "status ",
    "HTTP/",
    "503",
    " ms",
    "deadbeef",
    "aBcD",
    "😀",
    "\ud83d",
  ];
  const part = fc.oneof({ arbitrary: fc.constantFrom(...signs), weight: 4 }, fc.string({ maxLength: 40 }));
  fc.assert(
    fc.property(fc.array(part, { maxLength: 100, size: "max" }), (parts) => {
      const group = errorGroupOf(parts.join(""));
      expect(group).toMatch(/^\S(.{0,198}\S)?$/);
      expect(group.isWellFormed()).toBe(true);
      expect(errorGroupOf(group)).toBe(group);
    }),
    { numRuns: 2_000 },
  );
});
