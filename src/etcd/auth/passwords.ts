import { randomBytes, scrypt, timingSafeEqual } from "node:crypto";
import { promisify } from "node:util";

const derive = promisify<string, Buffer, number, Buffer>(scrypt);
const SALT_BYTES = 16;
const HASH_BYTES = 32;

/** What is stored in place of a password: a random salt and the hash by scrypt, in hexadecimal digits. */
export async function hashPassword(password: string): Promise<string> {
  const salt = randomBytes(SALT_BYTES);
  return Buffer.concat([salt, await derive(password, salt, HASH_BYTES)]).toString("hex");
}

export async function isPassword(password: string, stored: string): Promise<boolean> {
  const bytes = Buffer.from(stored, "hex");
  const hash = await derive(password, bytes.subarray(0, SALT_BYTES), HASH_BYTES);
  return timingSafeEqual(hash, bytes.subarray(SALT_BYTES));
}
