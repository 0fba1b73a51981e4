import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { dashboard } from "../../../src/services/dashboard/index.ts";
import { openInMemory } from "../../../src/tools/testing/index.ts";
import { Browser } from "../../tools/page/browser.ts";
import { Patient } from "./fixtures/clinic.ts";

// Makes docs/objects/dashboard.webp and, in a folder, screenshots of the other pages: node test/services/dashboard/picture.ts [folder]
// It plays two normal days of a clinic in virtual time, and then an outage of its provider of text messages.

const [folder] = process.argv.slice(2);
const ACTIVITY = { overview: "", activity: "activity", queue: "activity?kind=task&name=letters" };
const REPAIRS = {
  day: "activity?kind=task&name=sms&period=day",
  tasks: "tasks?state=retrying&queue=sms",
  object: "object?class=Patient&id=5",
  objects: "objects?index=byVisits",
  edit: "edit?class=Patient&id=5&field=phone",
  cancel: "cancel-tasks?state=retrying&error=503",
};
const SCREENS = { desktop: { width: 1_100, height: 1_000 }, phone: { width: 375, height: 1_400, isDark: true } };
const MINUTE_MS = 60_000;

const logger = { debug() {}, info() {}, warn() {}, error() {} };
await using app = await openInMemory({ Patient }, { logger, now: new Date("2027-01-11T12:00Z") });
const provider = { isDown: false, lettersMs: 3 };
await app.consume("billing", () => {});
await app.work("letters", () => sleep(provider.lettersMs));
await app.work("sms", () => {
  if (provider.isDown) throw new Error("the provider answered 503");
});
const patient = (id: number) => app.Patient.get(String(id % 50), { by: "reception" });
for (let id = 0; id < 50; id++) await patient(id).set({ name: "Grace Hopper", phone: `030 5550${id}` });
await patient(5).set({ phone: "030 555123", notes: "Prefers mornings." });
await patient(5).plan(5 * 86_400_000);

let visits = 0;
/** Plays the clinic's traffic, which peaks around noon. A longer step is quicker to play. */
async function play(minutes: number, stepMinutes: number): Promise<void> {
  for (let played = 0; played < minutes; played += stepMinutes) {
    const hour = new Date(app.clock.now()).getUTCHours();
    const rate = (0.2 + 3 * Math.exp(-(((hour - 12) / 4.5) ** 2))) * (0.7 + 0.6 * Math.random());
    const arrivals = Array.from({ length: Math.round(rate * stepMinutes) }, () => visits++);
    await Promise.all(
      arrivals.flatMap((id) => [
        patient(id).visit(1),
        id % 2 === 0 && patient(id).notify(),
        id % 3 === 0 && patient(id).notify("letters"),
      ]),
    );
    await app.clock.idle();
    await app.clock.advance(stepMinutes * MINUTE_MS);
  }
}

const { url } = await dashboard(app).listen({ name: "ada", canWrite: true });
await using browser = await Browser.start();
const tab = await browser.open(url);
async function takeScreenshots(scene: string, pages: Record<string, string>): Promise<void> {
  if (folder === undefined) return;
  for (const [name, path] of Object.entries(pages)) {
    for (const [screen, options] of Object.entries(SCREENS)) {
      await tab.load(url + path, options);
      await writeFile(join(folder, `${scene}-${screen}-${name}.png`), await tab.screenshot());
    }
  }
}

await play(49 * 60, 5);
await play(75, 1);
await takeScreenshots("normal", ACTIVITY);
provider.isDown = true;
await play(20, 1);
provider.lettersMs = 400;
await play(5, 1);
await takeScreenshots("outage", { ...ACTIVITY, ...REPAIRS });
await tab.load(url, { width: 1_100, height: 765, isDark: true });
await tab.evaluate('document.documentElement.style.overflow = "hidden"');
await writeFile("docs/objects/dashboard.webp", await tab.screenshot("webp"));
