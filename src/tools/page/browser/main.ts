import type { Recording } from "../recording.ts";
import { byId } from "./dom.ts";
import { showLive } from "./live.ts";
import { showRecorded } from "./recorded.ts";

// The page's entry point. A saved page embeds its recording; otherwise the page connects to a cluster.

const recording = JSON.parse(byId("recording").textContent ?? "null") as Recording | null;
if (recording === null) showLive();
else showRecorded(recording);
