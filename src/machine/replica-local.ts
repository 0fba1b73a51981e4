/** The map and the test tools may each have their own copy of this module. */
const REPLICA_LOCAL = Symbol.for("flotilla.replicaLocal");

/** Marks an answer that depends on when its replica started, so that the test tools do not compare it with a replay's. */
export function replicaLocal<Answer extends object>(answer: Answer): Answer {
  return Object.defineProperty(answer, REPLICA_LOCAL, { value: true });
}

export function isReplicaLocal(answer: unknown): boolean {
  return REPLICA_LOCAL in Object(answer);
}
