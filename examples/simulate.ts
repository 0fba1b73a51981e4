import { simulate } from "flotilla/testing";
import Inventory from "./inventory-machine.ts";

const commands = new URL("./inventory-workload.ts", import.meta.url);
const { seeds } = await simulate({ machine: Inventory, commands, seeds: [1, 3], forMs: 2_000 });
console.log(`${seeds} seeds have passed`);
