import { randomBytes } from "node:crypto";
import { performance } from "../../timers.ts";
import { refusal } from "../errors.ts";
import type { Call } from "../transport/call.ts";

/** A token that is not used for so long is forgotten, in milliseconds. As in etcd. */
const LIFETIME_MS = 300_000;

interface Token {
  readonly user: string;
  usedAt: number;
}

/** The tokens of the users who have logged in. All members accept them. They end with the process, and clients log in again. */
export class Tokens {
  readonly #tokens = new Map<string, Token>();

  /** A new token for a user. */
  add(user: string): string {
    const now = performance.now();
    for (const [token, { usedAt }] of this.#tokens) if (now - usedAt > LIFETIME_MS) this.#tokens.delete(token);
    const token = randomBytes(24).toString("base64url");
    this.#tokens.set(token, { user, usedAt: now });
    return token;
  }

  /**
   * Who makes a request with these headers.
   * @param otherwise the user when there is no token.
   * @throws EtcdError when the token is not known.
   */
  userOf({ token: given, authorization }: Call["headers"], otherwise = ""): string {
    // gRPC has it in the first, and the JSON gateway in the second.
    const token = given ?? authorization;
    if (token === undefined) return otherwise;
    const found = this.#tokens.get(String(token));
    const now = performance.now();
    if (found === undefined || now - found.usedAt > LIFETIME_MS) throw refusal("invalidAuthToken");
    found.usedAt = now;
    return found.user;
  }

  /** The user must log in again. */
  remove(user: string): void {
    for (const [token, found] of this.#tokens) if (found.user === user) this.#tokens.delete(token);
  }

  clear(): void {
    this.#tokens.clear();
  }
}
