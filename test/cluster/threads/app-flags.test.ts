import { describe, expect, it } from "vitest";
import { classifyFlags, wordsOf } from "../../../src/base/system/app-flags.ts";

describe("the flags that an app was started with", () => {
  it.each([
    [["--conditions", "dev", "-C", "test", "--experimental-vm-modules"], "all"],
    [["--no-experimental-strip-types", "--experimental_transform_types", "--no-warnings"], "all"],
    [["--permission", "--allow-fs-read=*", "--allow-worker", "--allow-ffi", "--allow-fs-vfs"], "all"],
    [["--trace-warnings", "--throw-deprecation", "--redirect-warnings=file"], "all"],
    [["--allow-natives-syntax"], "none"],
    // Flags for the app's own code and its debugger, and flags of V8, which apply to all threads anyway.
    [["--input-type=module", "-e", "code", "--test", "--watch-path", "src", "--env-file=.env"], "none"],
    [
      ["--inspect=0", "--inspect-brk", "--max-old-space-size=500", "--expose-gc", "--unhandled-rejections=warn"],
      "none",
    ],
  ])("%j: %s of them are passed to every thread", (flags, which) => {
    expect(classifyFlags(flags)).toEqual({ common: which === "all" ? flags : [], preloads: [] });
  });

  it("include modules to load before the app, from the command line and NODE_OPTIONS", () => {
    const flags = ["--import", "./one.mjs", "-r", "two", "--inspect", "--experimental-loader=./three.mjs", "-p", "1"];
    const options = String.raw`--require "/a \"b\" \\ c/four.cjs"  --max-old-space-size=99 --import=f"iv"e -C x`;
    expect(classifyFlags([...wordsOf(options), ...flags])).toEqual({
      common: ["-C", "x"],
      preloads: [
        ...["--require", '/a "b" \\ c/four.cjs', "--import=five"],
        ...["--import", "./one.mjs", "-r", "two", "--experimental-loader=./three.mjs"],
      ],
    });
  });
});
