import type { Evidence } from "../../cluster/deploy/evidence.ts";
import {
  EvidenceWriter,
  type FoundEvidence,
  readEvidence,
  removeEvidence,
} from "../../cluster/deploy/replay/evidence-file.ts";
import type { EvidenceOptions } from "../../cluster/deploy/replay/replay-check.ts";
import type { Declaration } from "../../machine/release/versions.ts";
import type { Gate } from "../../storage/gate.ts";
import type { Fence } from "../../storage/lock/fence.ts";
import type { PeerData } from "../shared/protocol.ts";

// Like the store's files, the file of the evidence is used inside the gate, so that a disk that hangs is noticed.

/**
 * Reads the peer's evidence, if this replay is checked. That of a durable machine binds only kept code, which runs among
 * another release's files, and whose failure ends no start by itself.
 */
export function findEvidence(
  { path, identity, settings }: PeerData,
  gate: Gate,
  { isDurable }: Declaration,
): FoundEvidence {
  const isChecked = settings.checks.results && (!isDurable || settings.machine.kept !== undefined);
  return isChecked ? gate.run(() => readEvidence(path, identity.store)) : {};
}

/**
 * Call it once the start is admitted.
 * @returns undefined if replays are not checked.
 */
export function openEvidence(
  { path, identity, settings }: PeerData,
  fence: Fence,
  gate: Gate,
  found: FoundEvidence,
  others: readonly Evidence[],
): EvidenceOptions | undefined {
  // Such a start accepts whatever the replay gives, so no later one may compare with the results from before it.
  if (!settings.checks.code && fence.isOpen) gate.run(() => removeEvidence(path));
  if (!settings.checks.results) return undefined;
  const writer = new EvidenceWriter(path, identity.store);
  return {
    ...found,
    others,
    write(records, base, isAwaited) {
      if (isAwaited) fence.awaitFence();
      else if (!fence.isOpen) return false;
      gate.run(() => writer.write(records, base, isAwaited));
      return true;
    },
    close: () => gate.run(() => writer.close()),
  };
}
