import { expect, test } from "vitest";
import { RetryLater } from "../../../../src/index.ts";
import { receiveThrown, sendThrown } from "../../../../src/services/object/runner/thrown.ts";

const sent = (thrown: unknown) => receiveThrown(structuredClone(sendThrown(thrown)));

test("a RetryLater of another copy of the package crosses threads with its meaning", () => {
  const foreign = Object.create(Error.prototype, Object.getOwnPropertyDescriptors(RetryLater.prototype));
  Object.assign(foreign, new RetryLater(500));
  for (const error of [new RetryLater(500), foreign]) {
    expect(sent(error)).toBeInstanceOf(RetryLater);
    expect(sent(error)).toMatchObject({ ms: 500 });
  }
});

test("dates, regular expressions and bytes in an error cross threads", () => {
  const data = { at: new Date(5), pattern: /a/gi, bytes: Uint8Array.of(1, 2) };
  expect({ ...(sent(Object.assign(new Error(), data)) as Error) }).toEqual(data);
});
