import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import {
  type Etcd,
  etcdMachine,
  type StartOptions,
  serveEtcd,
  startEtcd,
} from "../../../../src/services/etcd/index.ts";
import { allFollow, STEADY, startCluster } from "../../../actors/fixtures/cluster.ts";
import { useReusedThreads } from "../../../built/thread.ts";
import { isInstalled } from "../../../fixtures/programs.ts";
import { EtcdClient, type Reply } from "../client.ts";

useReusedThreads();

const POLL = { timeout: 20_000 };
const PEER_URL = "http://127.0.0.1:1";
const KEY = { key: "YQ==" };

async function start(options: StartOptions): Promise<Etcd> {
  const etcd = await startEtcd({ durability: "process", ...options });
  onTestFinished(() => etcd.stop());
  await allFollow(etcd.supervisor);
  return etcd;
}

function clientOf(host: string): EtcdClient {
  const client = new EtcdClient(host);
  onTestFinished(() => client.close());
  return client;
}

/** Calls the JSON gateway, which keeps all digits of the members' ids. */
async function post(host: string | undefined, path: string, body: object = {}, token?: string): Promise<Reply> {
  const headers = token === undefined ? {} : { Authorization: token };
  return (await fetch(`${host}/v3/${path}`, { method: "POST", body: JSON.stringify(body), headers })).json();
}

async function idOf(etcd: Etcd, peer: string): Promise<string> {
  return (await post(etcd.host(peer), "maintenance/status")).header.member_id;
}

function refused(code: number, text: string) {
  return { code, message: `etcdserver: ${text}` };
}

function isListening(url: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(Number(new URL(url).port), "127.0.0.1", () => resolve(true));
    socket.on("error", () => resolve(false)).on("connect", () => socket.destroy());
  });
}

describe("etcd's member calls", () => {
  it("add a learner, which serves little until it is promoted", async () => {
    const etcd = await start({ peers: 1 });
    const [first = ""] = etcd.hosts;
    await clientOf(first).put("a", "1");
    const { member, members } = await post(first, "cluster/member/add", { peerURLs: [PEER_URL], isLearner: true });
    const host = etcd.host("p2");
    expect(member).toMatchObject({ name: "p2", peerURLs: [PEER_URL], clientURLs: [host], isLearner: true });
    expect(members).toEqual([expect.objectContaining({ name: "p1" }), member]);

    const learner = clientOf(host);
    const notServed = { code: 14, details: "etcdserver: rpc not supported for learner" };
    await expect.poll(() => learner.get("a", { serializable: true }), POLL).toEqual(["1"]);
    expect(await learner.call("Maintenance", "Status")).toMatchObject({ isLearner: true });
    await expect(learner.get("a")).rejects.toMatchObject(notServed);
    await expect(learner.put("a", "2")).rejects.toMatchObject(notServed);
    expect(await learner.stream("Watch", "Watch").next()).toMatchObject(notServed);
    expect(await post(host, "kv/range", KEY)).toMatchObject(refused(14, "rpc not supported for learner"));
    expect(
      await post(first, "cluster/member/add", { peerURLs: ["http://127.0.0.1:2"], isLearner: true }),
    ).toMatchObject(refused(9, "too many learner members in cluster"));
    expect(await post(first, "maintenance/transfer-leadership", { targetID: member.ID })).toMatchObject(
      refused(9, "bad leader transferee"),
    );

    const promote = () => post(first, "cluster/member/promote", { ID: member.ID });
    const notReady = refused(9, "can only promote a learner member which is in sync with leader");
    await etcd.supervisor.peer("p2").stop();
    expect(await promote()).toMatchObject(notReady);
    await etcd.faults.isolate("p2");
    await etcd.supervisor.peer("p2").start();
    expect(await promote()).toMatchObject(notReady);
    await etcd.faults.heal();
    const roles = async () => (await promote()).members?.map(({ isLearner }: Reply) => isLearner === true);
    await expect.poll(roles, POLL).toEqual([false, false]);
    expect((await post(host, "kv/range", KEY)).kvs).toHaveLength(1);
    expect((await post(host, "maintenance/status")).isLearner).toBeUndefined();
  });

  it("add a voter, move the leader to it, and let the first member remove itself", async () => {
    const etcd = await start({
      ...STEADY,
      peers: 1,
      metricsUrls: ["http://127.0.0.1:0"],
      keepHistory: { revisions: 1 },
    });
    const [[first = ""], [metrics = ""]] = [etcd.hosts, etcd.metricsUrls];
    const { member } = await clientOf(first).call("Cluster", "MemberAdd", { peerURLs: [PEER_URL] });
    expect(member).toMatchObject({ name: "p2", isLearner: false });
    expect(etcd.metricsUrls).toHaveLength(2);
    const [host] = member.clientURLs;
    const move = { targetID: await idOf(etcd, "p2") };
    expect(await post(host, "maintenance/transfer-leadership", move)).toMatchObject(refused(9, "not leader"));
    expect(await post(first, "maintenance/transfer-leadership", move)).not.toHaveProperty("code");
    expect((await post(host, "maintenance/status")).leader).toBe(move.targetID);

    const { members } = await post(first, "cluster/member/remove", { ID: await idOf(etcd, "p1") });
    expect(members).toMatchObject([{ name: "p2" }]);
    await etcd.settled();
    expect(etcd.hosts).toEqual([host]);
    expect([await isListening(first), await isListening(metrics)]).toEqual([false, false]);
    // The history is still compacted, although the member that did that is gone.
    const client = clientOf(host);
    const { header } = await client.put("a", "1");
    for (const value of ["2", "3"]) await client.put("a", value);
    await expect.poll(() => client.get("a", { revision: header.revision }).catch(({ code }) => code), POLL).toBe(11);
  });

  it("are refused with etcd's errors", async () => {
    const etcd = await start({ peers: 1 });
    const [host] = etcd.hosts;
    const ID = await idOf(etcd, "p1");
    const cases = [
      ["add", {}, refused(3, "given member URLs are invalid")],
      ["add", { peerURLs: ["http://127.0.0.1"] }, refused(3, "given member URLs are invalid")],
      ["add", { peerURLs: ["http://127.0.0.1:1/x"] }, refused(3, "given member URLs are invalid")],
      ["add", { peerURLs: [host] }, refused(9, "Peer URLs already exists")],
      ["remove", { ID: "18446744073709551615" }, refused(5, "member not found")],
      ["remove", { ID }, refused(2, "re-configuration failed due to not enough started members")],
      ["promote", { ID: "5" }, refused(5, "member not found")],
      ["promote", { ID }, refused(9, "can only promote a learner member")],
    ] as const;
    for (const [call, body, error] of cases)
      expect(await post(host, `cluster/member/${call}`, body)).toMatchObject(error);
    const move = (targetID: string) => post(host, "maintenance/transfer-leadership", { targetID });
    expect(await move("5")).toMatchObject(refused(9, "bad leader transferee"));
    expect(await move(ID)).not.toHaveProperty("code");
  });

  it("do not remove a member that the quorum needs", async () => {
    const etcd = await start({ peers: 3 });
    const leader = await etcd.leader();
    const [down, needed] = etcd.supervisor.peers.filter((peer) => peer !== leader);
    await down?.stop();
    const ID = await idOf(etcd, needed?.id ?? "");
    expect(await post(etcd.host(leader.id), "cluster/member/remove", { ID })).toMatchObject(
      refused(14, "unhealthy cluster"),
    );
    expect(etcd.hosts).toHaveLength(3);
  });

  it("need the root role while auth is enabled", async () => {
    const etcd = await start({ peers: 1 });
    const [host] = etcd.hosts;
    const ID = await idOf(etcd, "p1");
    for (const name of ["root", "guest"]) await post(host, "auth/user/add", { name, password: name });
    await post(host, "auth/user/grant", { user: "root", role: "root" });
    await post(host, "auth/enable");
    const tokenOf = async (name: string) => (await post(host, "auth/authenticate", { name, password: name })).token;
    const guest = await tokenOf("guest");
    for (const [path, body] of [
      ["cluster/member/add", { peerURLs: [PEER_URL] }],
      ["cluster/member/promote", { ID }],
      ["cluster/member/remove", { ID }],
      ["maintenance/transfer-leadership", { targetID: ID }],
    ] as const) {
      expect(await post(host, path, body)).toMatchObject(refused(3, "user name is empty"));
      expect(await post(host, path, body, guest)).toMatchObject(refused(7, "permission denied"));
    }
    expect(
      (await post(host, "cluster/member/add", { peerURLs: [PEER_URL] }, await tokenOf("root"))).members,
    ).toHaveLength(2);
  });

  it.skipIf(!isInstalled("etcdctl"))("work with etcdctl", async () => {
    const etcd = await start({ ...STEADY, peers: 1 });
    const etcdctl = async (peer: string, ...args: string[]) => {
      const flags = ["--endpoints", etcd.host(peer), "--command-timeout", "20s", "--dial-timeout", "20s"];
      return (await promisify(execFile)("etcdctl", [...flags, ...args], { env: { ...process.env, ETCDCTL_API: "3" } }))
        .stdout;
    };
    await etcdctl("p1", "member", "add", "second", "--learner", "--peer-urls", PEER_URL);
    expect(await etcdctl("p1", "member", "list")).toContain(`started, p2, ${PEER_URL}, ${etcd.host("p2")}, true`);
    const second = BigInt(await idOf(etcd, "p2")).toString(16);
    expect(await etcdctl("p1", "member", "promote", second)).toContain("promoted");
    expect(await etcdctl("p1", "move-leader", second)).toContain("Leadership transferred");
    // The leader removes itself.
    expect(await etcdctl("p2", "member", "remove", second)).toContain("removed");
    expect(await etcdctl("p1", "put", "a", "1")).toBe("OK\n");
  });
});

describe("etcd's ports", () => {
  it("follow changes through the supervisor, also while a link is cut, and across a restart", async () => {
    const directory = await mkdtemp(join(tmpdir(), "flotilla-members-test-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    const etcd = await start({ peers: 3, directory });
    const old = etcd.host("p1");
    // p2 then has a list of the peers that it can reach, which must grow.
    await etcd.faults.link("p2", "p1", { blocked: true });
    await etcd.supervisor.replacePeer("p1");
    await etcd.settled();
    expect([etcd.hosts.length, etcd.host("p4")]).toEqual([3, old]);
    await etcd.supervisor.transferLeadership("p4");
    for (const host of etcd.hosts) await clientOf(host).put("a", host);
    await etcd.stop();

    const again = await start({ peers: 3, directory });
    const { members } = await post(again.hosts[0], "cluster/member/list");
    expect(members.map(({ name }: Reply) => name)).toEqual(["p2", "p3", "p4"]);
  });

  it("follow a repair", async () => {
    const etcd = await start({ peers: 3, repair: true });
    await clientOf(etcd.host("p1")).put("a", "1");
    const old = etcd.host("p2");
    await etcd.supervisor.peer("p2").start();
    await etcd.supervisor.peer("p2").stop();
    await rm(join(etcd.supervisor.directory, "p2"), { recursive: true });
    await expect(etcd.supervisor.peer("p2").start()).rejects.toThrow();
    const list = async (): Promise<Reply[]> => (await post(etcd.host("p1"), "cluster/member/list")).members;
    const voters = async () => (await list()).filter(({ isLearner }) => !isLearner).map(({ name }) => name);
    await expect.poll(voters, POLL).toEqual(["p1", "p3", "p2-r1"]);
    expect(etcd.host("p2-r1")).toBe(old);
    expect(await clientOf(old).get("a")).toEqual(["1"]);
  });

  it("are the same after a purge, as are the metrics' ports and the advertised URL", async () => {
    const advertise = ["http://localhost:1"];
    const etcd = await start({ peers: 1, metricsUrls: ["http://127.0.0.1:0"], advertise });
    const { hosts, metricsUrls } = etcd;
    await post(hosts[0], "kv/put", KEY);
    for (let round = 0; round < 2; round++) await etcd.supervisor.purge();
    await etcd.settled();
    expect([etcd.hosts, etcd.metricsUrls]).toEqual([hosts, metricsUrls]);
    expect(await clientOf(hosts[0] ?? "").get("a")).toEqual([""]);
    expect((await post(hosts[0], "cluster/member/list")).members).toMatchObject([
      { name: "p3", clientURLs: advertise },
    ]);
    expect((await fetch(`${metricsUrls[0]}/livez`)).status).toBe(200);
  });

  it("are the same after a member is removed and another is added", async () => {
    const etcd = await start({ peers: 2 });
    const old = etcd.host("p1");
    await etcd.supervisor.removePeer("p1");
    await etcd.settled();
    expect(await isListening(old)).toBe(false);
    const { id } = await etcd.supervisor.addPeer();
    await etcd.settled();
    expect(etcd.host(id)).toBe(old);
  });

  it("go to the voters first when they are opened", async () => {
    const supervisor = await startCluster({ peers: 1, machine: etcdMachine, durability: "process" });
    await supervisor.addPeer({ id: "spare", learner: true });
    await supervisor.replacePeer("p1", { id: "new" });
    const etcd = await serveEtcd(supervisor, { advertise: ["http://localhost:1", "http://localhost:2"] });
    onTestFinished(() => etcd.stop());
    expect((await post(etcd.host("new"), "cluster/member/list")).members).toMatchObject([
      { name: "spare", clientURLs: ["http://localhost:2"] },
      { name: "new", clientURLs: ["http://localhost:1"] },
    ]);
  });

  it("close the connections of a member that was down before they opened, until it is up", async () => {
    const supervisor = await startCluster({ peers: 3, machine: etcdMachine, durability: "process" });
    await supervisor.peer("p1").stop();
    const etcd = await serveEtcd(supervisor);
    onTestFinished(() => etcd.stop());
    await expect(fetch(`${etcd.host("p1")}/version`)).rejects.toThrow("fetch failed");
    await supervisor.peer("p1").start();
    expect((await fetch(`${etcd.host("p1")}/version`)).status).toBe(200);
  });

  it("all serve as soon as the start has resolved", async () => {
    const etcd = await startEtcd({ peers: 5, durability: "process", reuseThreads: false });
    onTestFinished(() => etcd.stop());
    const responses = await Promise.all(etcd.hosts.map((host) => fetch(`${host}/version`)));
    expect(responses.map(({ status }) => status)).toEqual([200, 200, 200, 200, 200]);
  });

  it("are all open after a restart with the count of peers that the cluster began with", async () => {
    const directory = await mkdtemp(join(tmpdir(), "flotilla-members-test-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    const etcd = await start({ peers: ["default"], directory });
    await post(etcd.hosts[0], "cluster/member/add", { peerURLs: [PEER_URL] });
    await etcd.stop();
    expect((await start({ peers: 1, directory })).hosts).toHaveLength(2);
  });

  it("give a new member the first vacant port, or a free one if that is taken", async () => {
    const occupy = (port: number) =>
      new Promise<ReturnType<typeof createServer> | undefined>((resolve) => {
        const server = createServer().on("error", () => resolve(undefined));
        server.listen(port, "127.0.0.1", () => resolve(server));
      });
    // Two consecutive ports, of which the second stays taken. They lie below those that the system gives to other tests.
    let port = 20_000 + (process.pid % 10_000);
    for (; ; port += 2) {
      const [first, second] = [await occupy(port), await occupy(port + 1)];
      onTestFinished(() => void second?.close());
      if (first === undefined) continue;
      await new Promise((resolve) => first.close(resolve));
      if (second !== undefined) break;
    }
    const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    onTestFinished(() => warn.mockRestore());

    const fixed = await start({ peers: 1, port });
    await fixed.supervisor.addPeer();
    await fixed.settled();
    expect(warn).toHaveBeenCalledWith(expect.stringContaining(`It is served at ${fixed.host("p2")} instead`));
    await fixed.supervisor.removePeer("p1");
    await fixed.supervisor.addPeer();
    await fixed.settled();
    expect(fixed.host("p3")).toBe(`http://127.0.0.1:${port}`);
  });
});
