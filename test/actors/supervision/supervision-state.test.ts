import { expect, it } from "vitest";
import { nextState, type SupervisionInput } from "../../../src/actors/supervision/supervision-state.ts";

it.each<[SupervisionInput[], string]>([
  [["started", "stop", "stop"], "stopping"],
  [["started", "stop", "stopped"], "stopped"],
  [["stop", "started", "stopped"], "aborted"],
  [["started", "archive-lost", "stop", "stopped"], "aborted"],
  [["started", "stop", "archive-lost", "stopped"], "aborted"],
  [["started", "stop", "stopped", "directory-lost"], "lost"],
  [["archive-lost", "directory-lost", "archive-lost", "started", "stop", "stopped"], "lost"],
])("after %j a supervisor is %s", (inputs, state) => {
  expect(inputs.reduce(nextState, "starting")).toBe(state);
});
