// app.ts
import { Supervisor } from "flotilla";
import "./counter.ts"; // only so that --watch sees it

const machine = new URL("./counter.ts", import.meta.url); // each peer's thread loads it
const supervisor = await Supervisor.start({ machine, directory: "./counter-data" });
await supervisor.propose(5);
console.log(await supervisor.query("total")); // 5, and 10 next time
await supervisor.stop();
