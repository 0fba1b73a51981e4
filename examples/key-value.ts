import { Supervisor } from "flotilla";
import { KvClient } from "flotilla/kv";

const supervisor = await Supervisor.start({ peers: 3 });
try {
  const kv = new KvClient(supervisor);
  await kv.put("stock/apples", 10);

  // A put that names a version succeeds only while the key still has it. So one of these two succeeds.
  const apples = await kv.get("stock/apples");
  const version = apples?.version ?? 0;
  const puts = await Promise.all([kv.put("stock/apples", 9, { version }), kv.put("stock/apples", 8, { version })]);
  console.log(`of two, ${puts.filter(({ ok }) => ok).length} sold apples`);

  // The leader is killed with a command in flight. The client retries it, and it takes effect exactly once.
  const leader = await supervisor.leader();
  const appended = kv.append("log", "sold ", { timeoutMs: 30_000 });
  await leader.crash();
  await appended;
  console.log(`the log says: ${(await kv.get("log", { timeoutMs: 30_000 }))?.value}`);

  // A transaction applies all of its commands or none.
  const before = kv.lastSeen;
  await kv.txn([
    { op: "put", key: "stock/pears", value: 5 },
    { op: "delete", key: "stock/apples" },
  ]);

  // Watches the changes since then, so that it does not miss those of the transaction.
  const changes = [];
  for await (const { key, value } of kv.watch({ prefix: "stock/", after: before })) {
    changes.push(`${key} is ${value ?? "gone"}`);
    if (changes.length === 2) break;
  }
  console.log(changes.join(", "));

  // Reads all keys with a prefix, in order.
  for await (const { key, value } of kv.scan({ prefix: "stock/" })) console.log(key, value);
} finally {
  await supervisor.stop();
}
