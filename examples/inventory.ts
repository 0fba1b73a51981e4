import { RaftError, Supervisor } from "flotilla";
import Inventory from "./inventory-machine.ts";

// Shows how a state machine refuses a command, and how a peer restarts from a snapshot.
const supervisor = await Supervisor.start({ peers: 3, machine: Inventory, snapshotEvery: 1_000 });
try {
  await supervisor.propose({ op: "receive", item: "bolt", count: 10 });
  const { result } = await supervisor.propose({ op: "ship", item: "bolt", count: 4 });
  console.log(`${result} bolts are left`);

  try {
    await supervisor.propose({ op: "ship", item: "bolt", count: 7 });
  } catch (error) {
    // The command is committed, and `apply` threw this error on every peer.
    if (!(error instanceof RaftError) || error.code !== "ERR_MACHINE_THREW") throw error;
    console.log(`refused, on every peer alike: ${error.message}`);
  }

  // Peers take a snapshot every `snapshotEvery` entries. This call takes one now.
  const leader = await supervisor.leader();
  await leader.snapshot();
  await leader.crash();
  // The peer restores its snapshot and applies the entries after it.
  await leader.start();
  console.log("the old leader is back");
  console.log(`${await supervisor.query({ item: "bolt" })} bolts are left`);
} finally {
  await supervisor.stop();
}
