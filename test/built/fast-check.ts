import * as fc from "fast-check";
import { inject } from "vitest";

// Replaces fast-check in tests, which would otherwise seed itself from the clock. A setup file would do the same, but
// would load fast-check for every test file.
fc.configureGlobal({ seed: inject("seed") });

export * from "fast-check";
