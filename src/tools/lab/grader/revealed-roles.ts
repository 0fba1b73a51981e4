import type { Role } from "./events.ts";
import type { Row } from "./rows.ts";

/** A peer's role and term. A peer that is down keeps its last term. */
export interface RoleInTerm {
  readonly role: Role | "down";
  readonly term: number;
}

/**
 * For each row, the new role and term of its peer, if they change there. A peer that a script plays has no
 * state, and is known only by its messages.
 */
export function revealedRoles(rows: readonly Row[]): (RoleInTerm | undefined)[] {
  const known = new Map<number | undefined, RoleInTerm>();
  const solutions = new Set(rows.filter(({ event }) => event.kind === "state").map(({ peer }) => peer));
  return rows.map((row) => {
    const before = known.get(row.peer);
    const after = roleAfter(row, before ?? { role: "down", term: -1 }, !solutions.has(row.peer));
    if (after === undefined || (after.role === before?.role && after.term === before.term)) return undefined;
    known.set(row.peer, after);
    return after;
  });
}

function roleAfter({ event }: Row, before: RoleInTerm, isPlayed: boolean): RoleInTerm | undefined {
  if (event.kind === "state") return { role: event.role, term: event.term };
  if (event.kind === "note" && event.text.startsWith("crashes")) return { ...before, role: "down" };
  if (!isPlayed) return undefined;
  if (event.kind === "request" && event.args.term >= before.term) {
    return { role: event.method === "requestVote" ? "candidate" : "leader", term: event.args.term };
  }
  if (event.kind === "reply" && event.reply.term > before.term) return { role: "follower", term: event.reply.term };
  return undefined;
}
