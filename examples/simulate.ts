import { simulate } from "flotilla/testing";
import Inventory from "./inventory-machine.ts";

const { seeds } = await simulate({ machine: Inventory, seeds: [1, 3], forMs: 2_000 });
console.log(`${seeds} seeds have passed`);
