import type { Claims } from "../member/claims.ts";
import type { Member } from "../member/member.ts";
import type { MemberCalls } from "../member/member-calls.ts";
import { snapshotMethod } from "../snapshot/save.ts";
import type { Method, UnaryMethod } from "../transport/call.ts";
import { watchMethod } from "../watch/watch.ts";
import { type AuthShared, authService } from "./auth.ts";
import { clusterService } from "./cluster.ts";
import { electionService, observeMethod } from "./election.ts";
import { healthService, watchHealth } from "./health.ts";
import { kvService } from "./kv.ts";
import { guardStream, guardUnary } from "./learner.ts";
import { keepAliveMethod, leaseService } from "./lease.ts";
import { Listings } from "./listings.ts";
import { lockService } from "./lock.ts";
import { maintenanceService } from "./maintenance.ts";

/** A member's methods, keyed by service and method name, such as "KV/Range". */
export interface Services {
  readonly unary: ReadonlyMap<string, UnaryMethod>;
  readonly streams: ReadonlyMap<string, Method>;
}

/** What the members of a cluster share. */
export interface Shared extends AuthShared {
  readonly membership: MemberCalls;
  readonly claims: Claims;
}

export function servicesOf(member: Member, shared: Shared): Services {
  const { lessor, tokens, membership, claims } = shared;
  const listings = new Listings();
  const KV = kvService(member);
  const Lease = leaseService(member, lessor, listings);
  const Watch = watchMethod(member, tokens);
  const backing = { ...KV, ...Lease, Watch };
  const unary = {
    Auth: authService(member, shared, listings),
    KV,
    Lease,
    Lock: lockService(backing, claims),
    Election: electionService(backing, claims),
    Cluster: clusterService(member, membership),
    Maintenance: maintenanceService(member, membership),
    Health: healthService,
  };
  const streams = {
    Watch: { Watch },
    Lease: { LeaseKeepAlive: keepAliveMethod(member, lessor, tokens) },
    Election: { Observe: observeMethod(member, backing, tokens) },
    Health: { Watch: watchHealth },
    Maintenance: { Snapshot: snapshotMethod(member, tokens) },
  };
  return {
    unary: byName<UnaryMethod>(unary, (name, method) => guardUnary(member, name, method)),
    streams: byName<Method>(streams, (name, method) => guardStream(member, name, method)),
  };
}

function byName<Kind>(
  services: Readonly<Record<string, Readonly<Record<string, Kind>>>>,
  guard: (name: string, method: Kind) => Kind,
): Map<string, Kind> {
  const all = new Map<string, Kind>();
  for (const [service, methods] of Object.entries(services)) {
    for (const [name, method] of Object.entries(methods))
      all.set(`${service}/${name}`, guard(`${service}/${name}`, method));
  }
  return all;
}
