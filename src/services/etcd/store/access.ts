import type { StateReader } from "../../../machine/state-machine.ts";
import { refusal } from "../errors.ts";
import type { Message } from "../proto/messages.ts";
import type { KeyRange } from "./key-index.ts";
import { RangeSet } from "./range-set.ts";
import { ROLE, USER } from "./records.ts";
import type { View } from "./view.ts";

/** The role that may do everything, and the user who must have it before auth can be enabled. */
export const ROOT = "root";

/**
 * A sentinel for the user of a request whose token is unknown or has expired. While auth is enabled, every such request
 * is refused.
 */
export const INVALID_TOKEN = "\0invalid token";
/**
 * A sentinel for an anonymous client in a command that earlier versions allowed for "". Their log entries must keep
 * their results on replay, so only this name is refused.
 */
export const NO_TOKEN = "\0no token";

/** The longest user or role name, in UTF-8 bytes. With its prefix, this is the store's maximum key length. */
export const MAX_NAME_BYTES = 1_199;
/** A peer's rights cache is cleared when it holds more roles and ranges than this. */
const MAX_CACHED = 200_000;

/** The record of a user. */
export interface User {
  /** A bcrypt hash, or an earlier version's scrypt hash; see `auth/hashing-task.ts`. "": no password matches. */
  readonly password: string;
  /** Sorted. */
  readonly roles: readonly string[];
  /** The user is identified by certificate only, and cannot be given a password. */
  readonly noPassword?: true;
}

export type Permission = Message<"Permission">;

/** Whether a user or role can have this name. The store throws for other names, even on a read. */
export function isStorable(name: string): boolean {
  return Buffer.byteLength(name) <= MAX_NAME_BYTES;
}

/** The record of a user; undefined if there is none. */
export function readUser(state: StateReader, name: string): User | undefined {
  return state.get(USER + name) as User | undefined;
}

/** The permissions of a role; undefined if there is none. */
export function readRole(state: StateReader, name: string): readonly Permission[] | undefined {
  return state.get(ROLE + name) as readonly Permission[] | undefined;
}

/** The roles of a user, and the union of their permissions. */
interface Rights {
  readonly roles: ReadonlySet<string>;
  readonly READ: RangeSet;
  readonly WRITE: RangeSet;
}

/** The rights by user name. A cache belongs to an index, since that is rebuilt whenever the state is replaced or rolled back. */
const caches = new WeakMap<View["index"], { readonly rights: Map<string, Rights>; size: number }>();

/** Must be called after each change of a user or role. */
export function invalidateRights({ index }: View): void {
  caches.delete(index);
}

function rightsOf({ index, state }: View, name: string): Rights | undefined {
  let cache = caches.get(index);
  const cached = cache?.rights.get(name);
  if (cached !== undefined) return cached;
  const user = isStorable(name) ? readUser(state, name) : undefined;
  if (user === undefined) return undefined;
  const permissions = user.roles.flatMap((role) => readRole(state, role) ?? []);
  const rangesFor = (type: Permission["permType"]) =>
    new RangeSet(permissions.filter(({ permType }) => permType === type || permType === "READWRITE"));
  const rights = { roles: new Set(user.roles), READ: rangesFor("READ"), WRITE: rangesFor("WRITE") };
  if (cache === undefined || cache.size > MAX_CACHED) {
    cache = { rights: new Map(), size: 0 };
    caches.set(index, cache);
  }
  cache.rights.set(name, rights);
  cache.size += 1 + rights.roles.size + rights.READ.size + rights.WRITE.size;
  return rights;
}

/**
 * A user's permissions, for one request while auth is enabled. Each method throws an EtcdError if permission is denied.
 */
export class Access {
  readonly #store: View;
  readonly #name: string;
  /** The leases whose keys were found to be writable. The puts of a transaction often share one. */
  #writableLeases: Set<bigint> | undefined;

  /**
   * @param name "" for an anonymous client.
   * @throws EtcdError for {@link INVALID_TOKEN} and {@link NO_TOKEN}.
   */
  constructor(store: View, name: string) {
    if (name === INVALID_TOKEN) throw refusal("invalidAuthToken");
    if (name === NO_TOKEN) throw refusal("userEmpty");
    this.#store = store;
    this.#name = name;
  }

  /** Requires a token or a certificate. As in etcd, the name in a certificate need not belong to a user. */
  identify(): void {
    if (this.#name === "") throw refusal("userEmpty");
  }

  read(keys: KeyRange): void {
    if (this.#ranges("READ")?.covers(keys) === false) throw refusal("permissionDenied");
  }

  write(keys: KeyRange): void {
    if (this.#ranges("WRITE")?.covers(keys) === false) throw refusal("permissionDenied");
  }

  /**
   * Revoking, renewing or using a lease determines when its keys are deleted, so it requires write permission on all of
   * them.
   */
  writeLease(ID: bigint): void {
    if (ID === 0n || this.#writableLeases?.has(ID)) return;
    this.#checkLease(ID, "WRITE");
    this.#writableLeases ??= new Set();
    this.#writableLeases.add(ID);
  }

  /** Requires read permission on all keys of a lease. */
  readLease(ID: bigint): void {
    this.#checkLease(ID, "READ");
  }

  /** Requires read permission on all keys that have a lease. */
  readLeases(): void {
    for (const ID of this.#store.index.leases.keys()) this.readLease(ID);
  }

  administrate(): void {
    const rights = this.#rights();
    if (rights === undefined) throw refusal("userNotFound");
    if (!rights.roles.has(ROOT)) throw refusal("permissionDenied");
  }

  /** Users may read their own record and roles. */
  readUser(name: string): void {
    if (name !== this.#name) this.administrate();
  }

  readRole(name: string): void {
    if (!this.#rights()?.roles.has(name)) this.administrate();
  }

  #checkLease(ID: bigint, type: "READ" | "WRITE"): void {
    const keys = this.#store.index.leases.get(ID)?.keys;
    if (keys === undefined || keys.size === 0) return;
    const ranges = this.#ranges(type);
    if (ranges === undefined) return;
    for (const key of keys) if (!ranges.has(key)) throw refusal("permissionDenied");
  }

  /** The keys that the user may read or write; undefined for all. */
  #ranges(type: "READ" | "WRITE"): RangeSet | undefined {
    const rights = this.#rights();
    if (rights === undefined) throw refusal("permissionDenied");
    return rights.roles.has(ROOT) ? undefined : rights[type];
  }

  #rights(): Rights | undefined {
    this.identify();
    return rightsOf(this.#store, this.#name);
  }
}
