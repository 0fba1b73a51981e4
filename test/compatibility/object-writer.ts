import { cpSync, lstatSync } from "node:fs";
import { basename } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type * as flotilla from "../../src/index.ts";
import type * as etcd from "../../src/services/etcd/index.ts";
import { findInBuild, importEntryPoint } from "./checkouts.ts";
import { Lottery } from "./lottery.ts";
import { writeMill } from "./mill.ts";
import { writePurses } from "./purses.ts";
import { replaceUntil, type Stage } from "./replacement.ts";
import { fillRoster, Member } from "./roster.ts";
import { fillShop, SHOP_OPTIONS, shopOf } from "./shop.ts";
import { STAGGERED_WRITERS } from "./staggered.ts";
import { ARGUMENT, fillLedger, LEDGER, type Ledger, SPINNER, type Spinner } from "./states.ts";

// Writes an object with the flotilla of a checkout, and then kills its own process. `make-states.ts` runs it.
//
//   object-writer.ts <checkout> <name of what to write> <options as JSON> [file for a backup]

const [checkout = "", name, json = "", backupFile] = process.argv.slice(2);
const built = await importEntryPoint<typeof flotilla>(checkout, ".");
const { backup, replicate } = built;
const options: flotilla.ReplicateOptions<typeof Ledger> & { readonly directory?: string } = JSON.parse(json);

if (name === "ledger") {
  // A snapshot has the first calls, and the log has the others.
  const first = await replicate<typeof Ledger>(LEDGER, { ...options, argument: ARGUMENT });
  await first.object.tell(await first.object.draw());
  await first.stop();
  const { object } = await replicate<typeof Ledger>(LEDGER, { ...options, argument: ARGUMENT });
  await fillLedger(object);
  const drawn = await Promise.all([object.draw(), object.draw()]);
  await Promise.all(drawn.map((draw) => object.tell(draw)));
  if (backupFile !== undefined) await backup(options.directory ?? "", backupFile);
} else if (name === "shop") {
  await fillShop(await built.open(shopOf(built), { ...(options as flotilla.SupervisorOptions), ...SHOP_OPTIONS }));
} else if (name === "mill") {
  await writeMill(built, options as flotilla.SupervisorOptions);
} else if (name === "roster") {
  await fillRoster(await built.open({ Member }, options as flotilla.SupervisorOptions));
} else if (name === "purses") {
  await writePurses(built, options.directory ?? "");
} else if (name === "replacement") {
  const { directory = "" } = options;
  await replaceUntil(built, directory, basename(directory) as Stage);
} else if (name === "raffle") {
  const app = await built.open({ Lottery }, options as flotilla.SupervisorOptions);
  for (const isCopied of [true, false]) {
    await app.Lottery.get("one").draw();
    await app.archived();
    // An idle cluster writes nothing, so the copy is as atomic as a snapshot of the disk.
    await delay(1_500);
    const { directory = "" } = options;
    if (isCopied)
      cpSync(directory, `${directory}-copy`, { recursive: true, filter: (path) => !lstatSync(path).isSocket() });
  }
} else if (name === "objects" || name === "map" || name === "etcd") {
  const format = name === "objects" ? await formatOfObjects() : 0;
  const machine = name === "etcd" ? (await importEntryPoint<typeof etcd>(checkout, "./etcd")).etcdMachine : undefined;
  await STAGGERED_WRITERS[name](built, options.directory ?? "", format, machine);
} else {
  const { object } = await replicate<typeof Spinner>(SPINNER, JSON.parse(json));
  await object.add("a");
  await object.add("b");
  void object.spin();
  await delay(1_000);
}
process.kill(process.pid, "SIGKILL");

/** No entry point exports the format. The version that has format 2 does not name it. */
async function formatOfObjects(): Promise<number> {
  const protocol = findInBuild(checkout, "object/store/protocol.js");
  if (protocol === undefined) throw new Error(`the build in ${checkout} has no object/store/protocol.js`);
  return (await import(protocol)).STORE_FORMAT ?? 2;
}
