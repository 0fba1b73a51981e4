import { declarePart } from "./run-part.ts";

// RsmRestartReplay4A takes long, and RsmRestartSubmit4A starts with the same steps. `flotilla lab rsm` runs all.
const isChosen = (name: string) => name.startsWith("Rsm") && name !== "RsmRestartReplay4A";

declarePart("4A", isChosen);
declarePart("4C", isChosen);
