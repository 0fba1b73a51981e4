import { Supervisor } from "flotilla";
import { openPage } from "flotilla/page";

// A cluster with a live page, until Ctrl-C.
const supervisor = await Supervisor.start({ peers: 5 });
const page = await openPage(supervisor); // or openPage(supervisor, { port: 8080 })
console.log(`the cluster is at ${page.url}`);
process.on("SIGINT", () => supervisor.stop());
