// Runs before the app's preloads, which may capture a clock or a source of randomness, as tracing agents do.

// flotilla's own clocks must be captured while they are real.
import "../../timers.ts";
import { installProxies } from "../clock/replace-clocks.ts";
import { watchModules } from "./module-graph.ts";

installProxies();
// A state machine may import a file that a preload has imported before.
watchModules();
