import { ownText } from "./keys.ts";

/** An exact number: `digits` divided by 10 to the power of `scale`. So 0.1 and 0.2 add up to 0.3. */
export type Decimal = readonly [digits: bigint, scale: number];

export const ZERO: Decimal = [0n, 0];

const NUMBER = /^([+-]?\d{1,400})(?:\.(\d{1,400}))?(?:e([+-]?\d{1,3}))?$/i;

/** A finite number, a bigint, or a text or an instance that reads as one. Undefined for any other value. */
export function decimalOf(value: unknown): Decimal | undefined {
  const text = ["number", "bigint", "string"].includes(typeof value) ? String(value) : ownText(value);
  const [, whole, fraction = "", exponent = "0"] = NUMBER.exec(text?.trim() ?? "") ?? [];
  return whole === undefined ? undefined : add(ZERO, [BigInt(whole + fraction), fraction.length - Number(exponent)]);
}

export function add(one: Decimal, other: Decimal): Decimal {
  const scale = Math.max(one[1], other[1]);
  const scaled = ([digits, own]: Decimal) => digits * 10n ** BigInt(scale - own);
  return [scaled(one) + scaled(other), scale];
}

/** Such as "-1,234.5". */
export function formatDecimal([digits, scale]: Decimal): string {
  const size = digits < 0n ? -digits : digits;
  const unit = 10n ** BigInt(scale);
  const fraction = String(size % unit)
    .padStart(scale, "0")
    .replace(/0+$/, "");
  return `${digits < 0n ? "-" : ""}${(size / unit).toLocaleString("en-US")}${fraction && `.${fraction}`}`;
}
