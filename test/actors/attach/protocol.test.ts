import { expect, test } from "vitest";
import { PROTOCOL } from "../../../src/actors/attach/messages.ts";
import { EDITION } from "../../../src/raft/entry.ts";

// A guest packs its own commands, so only the handshake keeps an owner from applying them by another edition's rules.
test("a new edition of commands comes with a new protocol", () => {
  const protocolsByEdition: Record<number, number[]> = { 2: [3], 3: [4] };
  const protocols = Object.values(protocolsByEdition).flat();
  expect(protocolsByEdition[EDITION]).toContain(PROTOCOL);
  expect(new Set(protocols).size).toBe(protocols.length);
});
