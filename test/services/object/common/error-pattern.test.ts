import * as fc from "fast-check";
import { expect, test } from "vitest";
import { errorPatternOf } from "../../../../src/services/object/common/error-pattern.ts";

// Logged commits depend on these results, so they may never change.
test.each([
  ["Error: no order 17", "Error: no order *"],
  ["Error: ", "Error:"],
  [" \n", "*"],
  ["S3Error: status 503 after 1.5 s", "S3Error: status * after * s"],
  ["Error: the mailbox <ada@example.com> is full (msg_0af3)", "Error: the mailbox <*> is full (*)"],
  ["Error: connect ECONNREFUSED 10.0.0.7:5432", "Error: connect ECONNREFUSED *"],
  ["OAuth2TokenExpired: getaddrinfo ENOTFOUND hooks.shop.example.com", "OAuth2TokenExpired: getaddrinfo ENOTFOUND *"],
  ["TypeError: this.cart.total is not a function", "TypeError: this.cart.total is not a function"],
  ["Error: no route to fe80::beef:cafe", "Error: no route to *"],
  ["Error: GET https://example.com/users/ada?a=b failed", "Error: GET * failed"],
  ["Error: 550e8400-e29b-41d4-a716-446655440000 expired at 2027-01-01T10:00:00.000Z", "Error: * expired at *"],
  ["Error: no cus_NffrFeUfNVxHib, deadbeef or +49 151 234", "Error: no * or *"],
  [
    "TypeError: getCustomerName is not a function\n[ERR_INVALID_ARG]",
    "TypeError: getCustomerName is not a function [ERR_INVALID_ARG]",
  ],
  ['Error: {"error":"rate_limited","id":7}', 'Error: {"error":"rate_limited","id":*}'],
  ["Error: 注文17は存在しません", "Error: 注文*は存在しません"],
])("the pattern of %j is %j", (error, pattern) => {
  expect(errorPatternOf(error)).toBe(pattern);
});

test("a pattern is short, well-formed, not blank, and its own pattern", async () => {
  const part = fc.oneof(
    fc.constantFrom(
      " ",
      ":",
      "::",
      "*",
      "+",
      "=",
      "@",
      ".",
      "-",
      "_",
      "\n",
      "7",
      "Error",
      "deadbeef",
      "aBcD",
      "😀",
      "\ud83d",
    ),
    fc.string({ maxLength: 40 }),
  );
  await fc.assert(
    fc.property(fc.array(part, { maxLength: 60, size: "max" }), (parts) => {
      const pattern = errorPatternOf(parts.join(""));
      expect(pattern).toMatch(/^\S(.{0,198}\S)?$/);
      expect(Buffer.from(pattern).toString()).toBe(pattern);
      expect(errorPatternOf(pattern)).toBe(pattern);
    }),
    { numRuns: 2_000 },
  );
});
