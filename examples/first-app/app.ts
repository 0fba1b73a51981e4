// app.ts
import { Supervisor } from "flotilla";
import Counter from "./counter.ts";

await using supervisor = await Supervisor.start({ machine: Counter, directory: "./counter-data" });
await supervisor.propose(5);
console.log(await supervisor.query("total")); // 5, and 10 next time
