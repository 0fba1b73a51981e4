import { writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { Supervisor } from "../../../src/actors/app/supervisor.ts";
import { openPage } from "../../../src/tools/page/index.ts";
import { Browser } from "./browser.ts";

// Makes docs/runtime/page.webp, the picture of the page in the README: node test/tools/page/picture.ts [file]

const [file = "docs/runtime/page.webp"] = process.argv.slice(2);

const supervisor = await Supervisor.start({ peers: 5 });
const page = await openPage(supervisor);
const browser = await Browser.start();
const ended = new AbortController();

/** A client that sends one command after the other. */
async function work(name: string): Promise<void> {
  for (let turn = 0; !ended.signal.aborted; turn++) {
    await supervisor
      .propose({ op: "put", key: `${name}/${turn % 100}`, value: turn }, { timeoutMs: 500 })
      .catch(() => {});
    await sleep(2);
  }
}

const clients = ["ada", "grace", "edsger"].map(work);
try {
  const tab = await browser.open(page.url, { width: 1280, height: 860 });
  await sleep(12_000);
  await tab.click(`[aria-label="Kill ${(await supervisor.leader()).id}"]`);
  await sleep(6_000);
  const [one, other] = [await tab.placeOf('[data-peer="p4"]'), await tab.placeOf('[data-peer="p5"]')];
  await tab.click(`[aria-label="Kill ${(await supervisor.leader()).id}"]`);
  await sleep(4_000);
  // A line between p3 and p4, which parts p4 and p5 from the others.
  await tab.drag([
    { x: one.x + 130, y: one.y + 30 },
    { x: one.x + 100, y: one.y - 60 },
    { x: other.x + 130, y: other.y - 150 },
  ]);
  await sleep(3_000);
  await writeFile(file, await tab.screenshot(file.endsWith(".webp") ? "webp" : "png"));
} finally {
  ended.abort();
  await Promise.all(clients);
  await browser[Symbol.asyncDispose]();
  await supervisor.stop();
}
