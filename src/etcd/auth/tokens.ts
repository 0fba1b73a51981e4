import { randomBytes } from "node:crypto";
import { performance } from "../../timers.ts";
import { INVALID_TOKEN } from "../store/access.ts";
import type { RpcCall } from "../transport/call.ts";

/** An unused token expires after this time, in milliseconds. As in etcd. */
const LIFETIME_MS = 300_000;
/** Beyond this many tokens, the least recently used one expires early. */
const MAX_TOKENS = 100_000;
/** A use is recorded only if the last recorded one is this old, in milliseconds, so that most requests do not reorder the map. */
const PRECISION_MS = 1_000;
const BEARER = "Bearer ";

interface Token {
  readonly user: string;
  readonly usedAt: number;
}

/**
 * The tokens of logged-in users. All members accept them. They are lost when the process exits, and clients log in
 * again.
 */
export class Tokens {
  /** Least recently used first. */
  readonly #tokens = new Map<string, Token>();

  /** Issues a token for a user. */
  add(user: string): string {
    const now = performance.now();
    for (const [token, { usedAt }] of this.#tokens) {
      if (this.#tokens.size < MAX_TOKENS && now - usedAt <= LIFETIME_MS) break;
      this.#tokens.delete(token);
    }
    const token = randomBytes(24).toString("base64url");
    this.#tokens.set(token, { user, usedAt: now });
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
    if (found === undefined || now - found.usedAt > LIFETIME_MS) return INVALID_TOKEN;
    if (now - found.usedAt > PRECISION_MS) {
      this.#tokens.delete(token);
      this.#tokens.set(token, { user: found.user, usedAt: now });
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
