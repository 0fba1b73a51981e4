import * as fc from "fast-check";
import { expect, it } from "vitest";
import { Positions } from "../../../src/cluster/kv/position.ts";

const positions = new Positions("0b5c4a0e-7a53-4e0c-9a55-0f6f3f0e7a11");
const places = fc.record({
  after: fc.oneof(fc.nat(), fc.integer({ min: 0, max: 2 ** 48 - 1 })),
  told: fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 2 ** 32 - 1 })),
});
const refusal = (position: string) =>
  expect.objectContaining({ code: "ERR_INVALID_OPTION", message: expect.stringContaining(position) });

it("a position is a short text that can be read again, and another cluster does not accept it", async () => {
  const others = new Positions("b1f7b0a4-3a0c-4d7e-8f55-6a0d7f5f8c22");
  await fc.assert(
    fc.property(places, (place) => {
      const position = positions.write(place);
      expect(position).toMatch(/^[\w-]{24}$/);
      expect(positions.read(position)).toEqual(place);
      expect(others.read(position)).toBeUndefined();
    }),
  );
});

it("a position that the first version wrote can still be read", () => {
  expect(positions.write({ after: 123_456, told: 7 })).toBe("B1fac2vfAAAAAeJAAAAAB9VE");
  expect(positions.read("B1fac2vfAAAAAeJAAAAAB9VE")).toEqual({ after: 123_456, told: 7 });
});

it("a position that was cut off or changed is refused, and the error quotes it", async () => {
  const digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  await fc.assert(
    fc.property(places, fc.nat(23), fc.constantFrom(...digits), (place, at, digit) => {
      const position = positions.write(place);
      const cut = position.slice(0, at);
      expect(() => positions.read(cut)).toThrow(refusal(cut));
      if (position[at] === digit) return;
      const changed = cut + digit + position.slice(at + 1);
      expect(() => positions.read(changed)).toThrow(refusal(changed));
    }),
  );
});

it.each(["", "12", "x".repeat(10_000), `${positions.write({ after: 1, told: 0 })}=`])("%s is refused", (text) => {
  expect(() => positions.read(text)).toThrow(refusal(text.slice(0, 100)));
});
