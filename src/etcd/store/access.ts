import type { StateReader } from "../../machine/state-machine.ts";
import { refusal } from "../errors.ts";
import type { Message } from "../proto/messages.ts";
import { boundsOf, type KeyRange } from "./key-index.ts";
import { ROLE, USER } from "./records.ts";
import type { View } from "./view.ts";

/** The role that may do everything, and the user who must have it before auth can be enabled. */
export const ROOT = "root";

export interface User {
  /** See `passwords.ts`. "": nobody can log in with a password. */
  readonly password: string;
  /** In order. */
  readonly roles: readonly string[];
}

export type Permission = Message<"Permission">;

export function readUser(state: StateReader, name: string): User | undefined {
  return state.get(USER + name) as User | undefined;
}

export function readRole(state: StateReader, name: string): readonly Permission[] | undefined {
  return state.get(ROLE + name) as readonly Permission[] | undefined;
}

/** What a user may do. Each method throws an EtcdError when the user may not. */
export class Access {
  readonly #view: View;
  readonly #name: string;

  /** @param name "": the client has not said who it is. */
  constructor(view: View, name: string) {
    this.#view = view;
    this.#name = name;
  }

  get #user(): User {
    if (this.#name === "") throw refusal("userEmpty");
    const user = readUser(this.#view.state, this.#name);
    if (user === undefined) throw refusal("permissionDenied");
    return user;
  }

  read(keys: KeyRange): void {
    this.#check(keys, "READ");
  }

  write(keys: KeyRange): void {
    this.#check(keys, "WRITE");
  }

  /** To revoke a lease deletes its keys, so a user needs to write all of them. */
  lease(ID: bigint): void {
    for (const key of this.#view.index.leases.get(ID)?.keys ?? []) this.write({ key, range_end: "" });
  }

  administrate(): void {
    if (!this.#user.roles.includes(ROOT)) throw refusal("permissionDenied");
  }

  /** Users may read what concerns themselves. */
  readUser(name: string): void {
    if (name !== this.#name) this.administrate();
  }

  readRole(name: string): void {
    if (!this.#user.roles.includes(name)) this.administrate();
  }

  #check(keys: KeyRange, type: "READ" | "WRITE"): void {
    const { roles } = this.#user;
    if (roles.includes(ROOT)) return;
    const permissions = roles
      .flatMap((role) => readRole(this.#view.state, role) ?? [])
      .filter(({ permType }) => permType === type || permType === "READWRITE");
    if (!isCovered(keys, permissions)) throw refusal("permissionDenied");
  }
}

/** Whether ranges together hold all of another. */
function isCovered(keys: KeyRange, ranges: readonly KeyRange[]): boolean {
  const [first, end] = boundsOf(keys);
  let covered = first;
  for (const [from, to] of ranges.map(boundsOf).sort(([one], [other]) => (one < other ? -1 : 1))) {
    if (from <= covered && to > covered) covered = to;
  }
  return covered >= end;
}
