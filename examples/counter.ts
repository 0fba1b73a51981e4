import { Supervisor } from "flotilla";
import Counter from "./counter-machine.ts";

// Runs a state machine of your own. The class gives all calls their types.
const supervisor = await Supervisor.start({ peers: 3, machine: Counter });
try {
  for (const add of [1, 2, 3]) {
    const { result } = await supervisor.propose({ add });
    console.log(`added ${add}, which makes ${result}`);
  }
  console.log(`the total is ${await supervisor.query("total")}`);
} finally {
  await supervisor.stop();
}
