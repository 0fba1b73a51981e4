import { describe, expect, it } from "vitest";
import { withoutStack } from "../../src/base/errors/without-stack.ts";

describe("an error that is made without a stack", () => {
  it("still has its message, and later errors have their stacks", () => {
    const before = Error.stackTraceLimit;
    const error = withoutStack(() => new TypeError("too many"));
    expect(error.stack).toBe("TypeError: too many");
    expect(Error.stackTraceLimit).toBe(before);
    expect(new Error("of its own").stack).toContain("without-stack.test.ts");
  });

  it("does not change later errors if making it throws", () => {
    const before = Error.stackTraceLimit;
    const make = () => {
      throw new RangeError("no error");
    };
    expect(() => withoutStack(make)).toThrow(RangeError);
    expect(Error.stackTraceLimit).toBe(before);
  });

  it("has a stack if the app has frozen Error.stackTraceLimit", () => {
    const before = Object.getOwnPropertyDescriptor(Error, "stackTraceLimit");
    Object.defineProperty(Error, "stackTraceLimit", { value: 10, writable: false, configurable: true });
    try {
      expect(withoutStack(() => new Error("frozen")).stack).toContain("without-stack.test.ts");
    } finally {
      if (before !== undefined) Object.defineProperty(Error, "stackTraceLimit", before);
    }
  });
});
