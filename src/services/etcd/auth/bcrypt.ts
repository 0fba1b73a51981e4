import { EtcdError, refusal } from "../errors.ts";

/* bcrypt hashes, as etcd uses. They also come from its snapshots, and from clients that hash passwords themselves. */

/** The cost of a new hash, which is etcd's default. */
export const NEW_COST = 10;
/** bcrypt ignores the rest of a longer password. */
const MAX_PASSWORD_BYTES = 72;
/** Each increment doubles the time of a login. etcd's default is 10; 14 takes over a second. */
const MAX_COST = 14;
const BCRYPT = /^\$2[aby]\$(0[4-9]|[12]\d|3[01])\$[./A-Za-z0-9]{53}$/;
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;

/** @throws EtcdError when this is a bcrypt hash that would take too long to verify. */
export function checkCost(hash: string): void {
  const cost = Number(BCRYPT.exec(hash)?.[1] ?? 0);
  if (cost <= MAX_COST) return;
  throw new EtcdError(
    "INVALID_ARGUMENT",
    `the password's bcrypt hash has cost ${cost}, and the limit is ${MAX_COST}: set the password again, as plain text or with a lower cost`,
  );
}

/** @throws EtcdError when a new password is too long for its hash to cover it. */
export function checkLength(password: string): void {
  const bytes = Buffer.byteLength(password);
  if (bytes <= MAX_PASSWORD_BYTES) return;
  throw new EtcdError(
    "INVALID_ARGUMENT",
    `the password has ${bytes} bytes, and bcrypt reads only ${MAX_PASSWORD_BYTES}: choose a shorter one`,
  );
}

/** Whether a stored password is a well-formed bcrypt hash. */
export function isBcrypt(hash: string): boolean {
  return BCRYPT.test(hash);
}

/**
 * What to store for a request's `hashedPassword`, which is a bcrypt hash in base64. As in etcd, other content is accepted and matches no password.
 * @throws EtcdError when it is not base64, or the cost is too high.
 */
export function storedHashOf(hashedPassword: string): string {
  if (hashedPassword.length % 4 !== 0 || !BASE64.test(hashedPassword)) throw refusal("noPasswordUser");
  const hash = Buffer.from(hashedPassword, "base64").toString("latin1");
  checkCost(hash);
  return isBcrypt(hash) ? hash : "";
}
