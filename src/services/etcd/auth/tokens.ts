import { randomBytes } from "node:crypto";
import { performance } from "../../../timers.ts";
import { type Limits, limitsOf } from "../limits.ts";
import { INVALID_TOKEN } from "../store/access.ts";
import type { RpcCall } from "../transport/call.ts";

/** Beyond this many tokens, the least recently used one expires early. */
const MAX_TOKENS = 100_000;
/** A token is moved at most once in this time, in milliseconds, so that most requests do not reorder the map. */
const PRECISION_MS = 1_000;
const BEARER = "Bearer ";

interface Token {
  readonly user: string;
  readonly limits: Limits;
  readonly issuedAt: number;
  usedAt: number;
  /** When it was last moved to the end of the map. */
  movedAt: number;
}

/**
 * The tokens of logged-in users. All members accept them. They are lost when the process exits, and clients log in
 * again.
 */
export class Tokens {
  /** Least recently used first. */
  readonly #tokens = new Map<string, Token>();

  /** Issues a token for a user. @param limits those of the issuing server, which decide when the token expires. */
  add(user: string, limits = limitsOf()): string {
    const now = performance.now();
    for (const [token, oldest] of this.#tokens) {
      if (this.#tokens.size < MAX_TOKENS && isValid(oldest, now)) break;
      this.#tokens.delete(token);
    }
    const token = randomBytes(24).toString("base64url");
    this.#tokens.set(token, { user, limits, issuedAt: now, usedAt: now, movedAt: now });
    return token;
  }

  /**
   * The user identified by these headers. An unknown or expired token yields {@link INVALID_TOKEN} rather than an
   * error, since only the state machine knows whether auth is enabled.
   * @param otherwise the user if there is no token.
   */
  userOf({ token: tokenHeader, authorization }: RpcCall["headers"], otherwise = ""): string {
    // gRPC uses the first header, the JSON gateway the second.
    const header = tokenHeader ?? authorization;
    if (header === undefined) return otherwise;
    const text = String(header);
    const token = text.startsWith(BEARER) ? text.slice(BEARER.length) : text;
    const found = this.#tokens.get(token);
    const now = performance.now();
    if (found === undefined || !isValid(found, now)) return INVALID_TOKEN;
    found.usedAt = now;
    if (now - found.movedAt > PRECISION_MS) {
      found.movedAt = now;
      this.#tokens.delete(token);
      this.#tokens.set(token, found);
    }
    return found.user;
  }

  delete(token: string): void {
    this.#tokens.delete(token);
  }

  /** Invalidates all tokens of a user. */
  remove(user: string): void {
    for (const [token, found] of this.#tokens) if (found.user === user) this.#tokens.delete(token);
  }

  clear(): void {
    this.#tokens.clear();
  }
}

function isValid({ limits, issuedAt, usedAt }: Token, now: number): boolean {
  return now - usedAt <= limits.tokenIdleMs && now - issuedAt < limits.tokenLifetimeMs;
}
