import { parentPort, workerData } from "node:worker_threads";
import { ownModule } from "../../home.ts";
import { Parent } from "./parent.ts";
import type { TaskData } from "./task.ts";

// The thread of `runTask`; see task.ts.

const { module, data } = workerData as TaskData;
const { default: run } = (await import(ownModule(module).href)) as { default: (data: unknown) => unknown };
if (parentPort !== null) new Parent(parentPort).send(await run(data));
