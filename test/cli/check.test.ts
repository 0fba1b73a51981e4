import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { expect, onTestFinished, test, vi } from "vitest";
import { check } from "../../src/cli/check.ts";
import { command } from "../built/command.ts";

const OK = '{"client":1,"op":"put","key":"k","value":"v","call":100,"return":250}\n';
const ILLEGAL = `${OK}{"client":1,"op":"get","key":"k","output":"w","call":300,"return":310}\n`;

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), "flotilla-check-test-"));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

function file(content: string): string {
  const path = join(folder(), "history.jsonl");
  writeFileSync(path, content);
  return path;
}

async function run(...args: string[]): Promise<{ code: number; out: string; err: string }> {
  const written = { out: "", err: "" };
  const take = (name: "out" | "err") => (chunk: string | Uint8Array) => {
    written[name] += String(chunk);
    return true;
  };
  const spies = [
    vi.spyOn(process.stdout, "write").mockImplementation(take("out")),
    vi.spyOn(process.stderr, "write").mockImplementation(take("err")),
  ];
  try {
    return { code: await check(args), ...written };
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
}

test("prints ok in the first line, and exits with code 0", async () => {
  expect(await run(file(OK))).toEqual({ code: 0, out: "ok\noperations: 1, keys: 1\n", err: "" });
});

test.each(["", '{"client":1,"op":"get","key":"k","call":1}'])(
  "has no verdict on %j, which has no result",
  async (text) => {
    expect(await run(file(text))).toEqual({ code: 3, out: "", err: expect.stringContaining("nothing to check") });
  },
);

test("prints illegal and the reason, draws a picture, and exits with code 1", async () => {
  const html = join(folder(), "picture.html");
  const { code, out } = await run(file(ILLEGAL), "--html", html);
  expect(code).toBe(1);
  expect(out).toMatch(/^illegal\n/);
  expect(out).toContain("client 1: get k → 'w', 300 to 310 ns");
  expect(readFileSync(html, "utf8")).toContain("</svg>");
});

test("checks versions, and prints them", async () => {
  const put =
    '{"client":1,"op":"set","key":"k","version":0,"value":"v","applied":true,"output":1,"call":1,"return":2}\n';
  const maybe = '{"client":2,"op":"set","key":"k","version":1,"value":"w","call":3}\n';
  const read = '{"client":1,"op":"get","key":"k","output":"w","version":2,"call":4,"return":5}\n';
  expect(await run(file(put + maybe + read))).toMatchObject({ code: 0, out: "ok\noperations: 3, keys: 1\n" });
  const again =
    '{"client":3,"op":"set","key":"k","version":1,"value":"x","applied":true,"output":2,"call":6,"return":7}\n';
  const { code, out } = await run(file(put + maybe + read + again));
  expect(code).toBe(1);
  expect(out).toContain("client 3: set k 'x' at version 1 → done, version 2, 6 to 7 ns");
  expect(out).toContain("get k → 'w', version 2");
  expect(out).toContain("leaves the state { version: 2, value: 'w' }");
});

test("prints undecided when the time is up, and exits with code 2", async () => {
  // So many concurrent operations that the check takes more than one loop iteration on any machine.
  const lines = Array.from({ length: 60 }, (_, client) => {
    const output = client === 0 ? "never" : String(client % 7);
    const put = { client, op: "put", key: "k", value: String(client % 7), call: client, return: 1_000 };
    const get = { client: `r${client}`, op: "get", key: "k", output, call: client, return: 1_000 };
    return `${JSON.stringify(put)}\n${JSON.stringify(get)}\n`;
  });
  const { code, out } = await run(file(lines.join("")), "--timeout", "0");
  expect(code).toBe(2);
  expect(out).toMatch(/^undecided\n.*\nk: the time limit was reached\n$/);
});

test("--json prints a JSON document after the first line", async () => {
  const { code, out } = await run(file(ILLEGAL), "--json");
  expect(code).toBe(1);
  const [word, ...document] = out.split("\n");
  expect(word).toBe("illegal");
  expect(JSON.parse(document.join("\n"))).toMatchObject({ verdict: "illegal", violations: [{ partition: "k" }] });
});

test("warns that line numbers replace missing times", async () => {
  const history = "0\t:invoke\t:read\tnil\n0\t:ok\t:read\t5\n";
  const { code, out, err } = await run(file(history));
  expect(code).toBe(1);
  expect(out).toContain("client 0: get register → 5, 1 to 2 ns");
  expect(err).toBe("flotilla check: the file has no timestamps: the values shown in ns are line numbers\n");
});

test("prints all digits of numbers above 2^53", async () => {
  const history = ILLEGAL.replace('"v"', "1755000000000000001").replace('"w"', "1755000000000000002");
  const { code, out } = await run(file(history), "--json");
  expect(code).toBe(1);
  expect(out).toContain('"output": 1755000000000000002,');
  expect((await run(file(history))).out).toContain("get k → 1755000000000000002");
});

test.each([
  [[], /missing required argument 'history'/],
  [["a", "b"], /too many arguments/],
  [["--timeout", "soon", "a"], /--timeout: expected a number/],
  [["--initial", "a", "a"], /--initial: expected JSON/],
  [["--htlm", "a"], /unknown option '--htlm'/],
  [["nowhere.jsonl"], /ENOENT.*nowhere\.jsonl/],
])("%j prints no verdict, and exits with code 3", async (args, message) => {
  const { code, out, err } = await run(...args);
  expect({ code, out }).toEqual({ code: 3, out: "" });
  expect(err).toMatch(message);
});

test("for a broken file it prints the line number and no verdict, and exits with code 3", async () => {
  expect(await run(file(`${OK}${OK.slice(0, 40)}`))).toMatchObject({
    code: 3,
    out: "",
    err: expect.stringMatching(/^flotilla check: line 2: truncated/),
  });
});

test("--help lists the options", async () => {
  expect(await run("--help")).toMatchObject({ code: 0, out: expect.stringContaining("--timeout") });
});

test("refuses a folder, and a file that is too large, without reading it", async () => {
  const path = file("");
  truncateSync(path, 2 ** 40);
  expect(await run(path)).toMatchObject({
    code: 3,
    err: expect.stringMatching(/^flotilla check: larger than \d+ MiB: /),
  });
  const store = folder();
  expect(await run(store)).toMatchObject({
    code: 3,
    err: expect.stringContaining(`"${store}" is a folder: name the file`),
  });
});

/** The command, reading from stdin. */
function fromStdin() {
  const child = spawn(process.execPath, [command(), "check", "-"]);
  return { child, ended: new Promise((resolve) => child.once("exit", resolve)) };
}

test("- reads from stdin", async () => {
  const { child, ended } = fromStdin();
  child.stdin.end(gzipSync(ILLEGAL));
  expect(await text(child.stdout)).toMatch(/^illegal\n/);
  expect(await ended).toBe(1);
});

test("can be interrupted while it waits for stdin", async () => {
  const { child, ended } = fromStdin();
  const err = text(child.stderr);
  // More than a pipe can hold, so the callback is called only when the command reads it.
  child.stdin.write("\n".repeat(2 ** 20), () => child.kill("SIGINT"));
  expect(await ended).toBe(130);
  expect(await err).toBe("flotilla check: ended early\n");
});

test("--initial gives each register a first value", async () => {
  const history = file("0\t:invoke\t:read\tnil\n0\t:ok\t:read\t0\n0\t:invoke\t:cas\t[0 1]\n0\t:ok\t:cas\t[0 1]\n");
  const codes = [];
  for (const args of [[], ["--initial", "0"], ["--initial", "1"], ["--initial", "zero"]])
    codes.push((await run(history, ...args)).code);
  expect(codes).toEqual([1, 0, 1, 3]);
});
