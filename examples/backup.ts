import { restore, Supervisor } from "flotilla";

const supervisor = await Supervisor.start({ directory: "./data" });
try {
  await supervisor.propose({ op: "put", key: "greeting", value: "hello" });
  // Writes the whole cluster to one file. The cluster keeps running.
  await supervisor.backup("./monday.backup");
} finally {
  await supervisor.stop();
}

// Creates a new cluster from the file, here with five peers.
const { peers } = await restore("./monday.backup", "./restored", { peers: 5 });
const restored = await Supervisor.start({ directory: "./restored", peers });
try {
  console.log(`${peers.length} peers say ${await restored.query({ op: "get", key: "greeting" })}`);
} finally {
  await restored.stop();
}
