// Runs before the app's preloads, which may capture a clock or a source of randomness, as tracing agents do.

// flotilla's own clocks must be captured while they are real.
import "../timers.ts";
import { watchModules } from "./module-graph.ts";
import { installProxies } from "./replace-clocks.ts";

installProxies();
// A state machine may import a file that a preload has imported before.
watchModules();
