import type { Supervisor } from "../../../actors/app/supervisor.ts";
import { RaftError } from "../../../base/errors/errors.ts";

function refusalOf(method: string): RaftError {
  const message = `a simulated cluster has no ${method}(), which needs threads or files; use spawnCluster instead of simulateCluster`;
  return new RaftError("ERR_INVALID_OPTION", message);
}

function rejecting(method: string): () => Promise<never> {
  return () => Promise.reject(refusalOf(method));
}

/**
 * The methods of a supervisor that a simulated cluster lacks. Its type leaves them out, so only code without types calls
 * them. Each fails in the way of the real one: `links` is synchronous.
 */
export const LACKING_METHODS = {
  addPeer: rejecting("addPeer"),
  promotePeer: rejecting("promotePeer"),
  removePeer: rejecting("removePeer"),
  replacePeer: rejecting("replacePeer"),
  resize: rejecting("resize"),
  purge: rejecting("purge"),
  archived: rejecting("archived"),
  backup: rejecting("backup"),
  scrub: rejecting("scrub"),
  links: (): never => {
    throw refusalOf("links");
  },
} satisfies Partial<Supervisor>;
