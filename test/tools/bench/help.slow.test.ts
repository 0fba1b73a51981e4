import { execFile } from "node:child_process";
import { readdirSync } from "node:fs";
import { join, parse } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";

const FOLDER = fileURLToPath(new URL("../../../bench", import.meta.url));

test.each(readdirSync(FOLDER).filter((file) => /\.(ts|mjs)$/.test(file)))(
  "bench/%s answers --help with its name, and measures nothing",
  async (file) => {
    const { name } = parse(file);
    const { stdout } = await promisify(execFile)(process.execPath, [join(FOLDER, file), "--help"]);
    expect(stdout).toMatch(/^Usage: (node bench|flotilla bench)/);
    expect(stdout).toContain(name);
  },
);
