import { Etcd3 } from "etcd3";
import { startEtcd } from "flotilla/etcd";

// A three-member etcd cluster in this process. The client is the npm package etcd3, and knows nothing of flotilla.
const etcd = await startEtcd({ peers: 3 });
const leader = await etcd.leader();
const others = etcd.supervisor.peers.filter((peer) => peer !== leader);
const client = new Etcd3({ hosts: others.map(({ id }) => etcd.host(id)) });
try {
  await client.put("greeting").value("hello");

  // Kills the leader. The client's next call waits for the new one.
  await leader.crash();
  console.log("a new leader, and still", await client.get("greeting"));

  // A lease of ten minutes, which expires now.
  const lease = client.lease(600);
  await lease.put("service").value("127.0.0.1:8080");
  await etcd.expire(await lease.grant());
  console.log("the lease has expired:", await client.get("service"));
  lease.release();
} finally {
  client.close();
  await etcd.stop();
}
