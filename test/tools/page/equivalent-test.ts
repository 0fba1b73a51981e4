import { execFile } from "node:child_process";
import { expect, vi } from "vitest";
import type { Page } from "../../../src/tools/page/index.ts";
import type { Project } from "../../package/project.ts";

/** Connects to a page as a browser does. @returns a function that waits until the equivalent test contains a text. */
export async function followTestFile(page: Pick<Page, "url">): Promise<(text: string) => Promise<string>> {
  const { body } = await fetch(`${page.url}live`);
  let file = "";
  const read = async () => {
    let rest = "";
    for await (const chunk of (body as ReadableStream).pipeThrough(new TextDecoderStream())) {
      const messages = (rest + chunk).split("\n\n");
      rest = messages.pop() ?? "";
      const data = messages.findLast((message) => message.startsWith("event: test\n"))?.split("\ndata: ")[1];
      if (data !== undefined) file = JSON.parse(data);
    }
  };
  // The page breaks the connection when it closes.
  read().catch(() => {});
  return async (text) => {
    await vi.waitFor(() => expect(file).toContain(text), 60_000);
    return file;
  };
}

/** Saves and runs a test file with plain `node`, and expects it to pass. @returns the runner's report. */
export async function expectToPass(project: Project, file: string): Promise<string> {
  await project.write("page.test.mjs", file);
  const { error, report } = await new Promise<{ error: unknown; report: string }>((resolve) => {
    const args = ["--test", "--test-reporter=tap", "page.test.mjs"];
    execFile(process.execPath, args, { cwd: project.folder }, (error, report) => resolve({ error, report }));
  });
  expect(error, `${file}\n${report}`).toBeNull();
  expect(report).toContain("ok 1 - the steps from the live page");
  return report;
}
