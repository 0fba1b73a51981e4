import { Supervisor } from "flotilla";
import Ledger from "./ledger-machine.ts";

// Runs a state machine that keeps its state in the peers' stores.
const supervisor = await Supervisor.start({ peers: 3, machine: Ledger });
try {
  const transfer = (from: string, to: string, amount: number) =>
    supervisor.propose({ from, to, amount }, { timeoutMs: 30_000 });
  await transfer("bank", "ann", 50);
  await transfer("ann", "bob", 20);
  // Bob has only 20. Ann does not get the 30 either.
  await transfer("bob", "ann", 30).catch((error: Error) => console.log(`refused: ${error.message}`));

  const leader = await supervisor.leader();
  await leader.crash();
  console.log("after a crash:", await supervisor.query("", { timeoutMs: 30_000 }));
} finally {
  await supervisor.stop();
}
