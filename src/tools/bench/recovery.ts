import { defineBench } from "./harness/bench.ts";
import { measureBackup } from "./recovery/backups.ts";
import { measureCatchUp, measureInstall } from "./recovery/lagging.ts";
import { measureRestarts } from "./recovery/restarts.ts";
import { OPTIONS } from "./recovery/setting.ts";

export const recovery = defineBench({
  name: "recovery",
  summary: "how long restarts, catching up and backups take, and how much they slow down clients",
  options: OPTIONS,
  async run(context, values) {
    const { parts } = values;
    const settings = values.machine.map((machine) => ({ ...values, machine }));
    for (const setting of settings) {
      if (parts.includes("log")) await measureRestarts(context, setting, "log");
      if (parts.includes("state")) await measureRestarts(context, setting, "state");
    }
    for (const setting of settings) {
      for (const away of values.away) {
        if (parts.includes("catch-up")) await measureCatchUp(context, setting, away);
        if (parts.includes("install")) await measureInstall(context, setting, away);
      }
      if (parts.includes("backup")) await measureBackup(context, setting);
    }
  },
});
