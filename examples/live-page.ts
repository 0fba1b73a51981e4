import { Supervisor } from "flotilla";
import { openPage } from "flotilla/page";

// A cluster with a live page, until Ctrl-C.
const supervisor = await Supervisor.start({ peers: 5 });
const sendCommand = () => supervisor.propose({ op: "increment", key: "clicks", by: 1 });
const page = await openPage(supervisor, { sendCommand });
console.log(`the cluster is at ${page.url}`);
process.on("SIGINT", () => supervisor.stop());
