import type { StateReader } from "../../../machine/state-machine.ts";
import { VERSION } from "./keys.ts";
import { ABSENT, type Version } from "./protocol.ts";

export function versionOf(state: StateReader): Version {
  return (state.get(VERSION) as Version | undefined) ?? ABSENT;
}
