import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { dashboard } from "../../src/dashboard/index.ts";
import { open, PermanentError } from "../../src/index.ts";
import { Browser } from "../page/browser.ts";
import { Patient } from "./fixtures/clinic.ts";

// Makes docs/guides/dashboard.webp and, in a folder, screenshots of the other pages: npx tsx test/dashboard/picture.ts [folder]

const [folder] = process.argv.slice(2);
const PAGES = [
  "",
  "tasks?state=failed&queue=sms",
  "object?class=Patient&id=5",
  "objects?index=byVisits",
  "edit?class=Patient&id=5&field=phone",
  "cancel-tasks?state=failed&error=503",
];
const SCREENS = { desktop: { width: 1_100, height: 1_250 }, phone: { width: 375, height: 1_250, isDark: true } };

await using app = await open({ Patient }, { logger: { debug() {}, info() {}, warn() {}, error() {} } });
await app.consume("billing", () => {});
await app.pauseQueue("letters");
await app.work("sms", ({ to }: { to: string }) => {
  throw new PermanentError(to.endsWith("7") ? "the number is not in service" : "the provider answered 503");
});
const patients = Array.from({ length: 200 }, (_, id) => app.Patient.get(String(id), { by: "reception" }));
await Promise.all(
  patients.flatMap((one, id) => [one.set({ name: "Grace Hopper", phone: `030 5550${id}` }), one.notify()]),
);
await Promise.all(patients.slice(10, 24).map((one) => one.notify("letters")));
await patients[5]?.set({ phone: "030 555123", notes: "Prefers mornings." });
await patients[5]?.plan(3 * 86_400_000);
while (!(await app.queues()).some(({ failed }) => failed === patients.length)) await sleep(100);

const { url } = await dashboard(app).listen({ name: "ada", canWrite: true });
await using browser = await Browser.start();
const tab = await browser.open(url, { width: 1_100, height: 755, isDark: true });
await writeFile("docs/guides/dashboard.webp", await tab.screenshot("webp"));
if (folder !== undefined) {
  for (const path of PAGES) {
    for (const [screen, options] of Object.entries(SCREENS)) {
      await tab.load(url + path, options);
      await writeFile(join(folder, `${screen}-${path.split("?")[0] || "overview"}.png`), await tab.screenshot());
    }
  }
}
