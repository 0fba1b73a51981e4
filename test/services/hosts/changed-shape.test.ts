import { expect, it } from "vitest";
import { seededRandom } from "../../../src/base/random.ts";
import { factoryOf } from "../../../src/machine/loading/load.ts";
import { withCode } from "../../../src/machine/release/code-hash.ts";
import { ModelEtcd } from "./model-etcd.ts";
import { SimHost } from "./sim-host.ts";
import { VirtualTime } from "./virtual-time.ts";

it("a host that has renamed a key of `state` is refused, and the running one goes on", async () => {
  const time = new VirtualTime();
  const etcd = new ModelEtcd(time, seededRandom(1));
  const start = async (key: string, version: number) => {
    class Wallet {
      version = version;
      state = { [key]: 0 };
      apply(cents: unknown) {
        this.state[key] = Number(this.state[key]) + Number(cents);
        return this.state[key];
      }
    }
    const create = await factoryOf(Wallet, "wallet", undefined, []);
    const spare = () => withCode(create(), `${key}-a`);
    const host = new SimHost(key, etcd, time, { machine: spare(), spare, kinds: ["own"], minLogBytes: 1 << 20 });
    await time.until(() => host.isUp || host.failure !== undefined, 200_000, "a start");
    return host;
  };
  const old = await start("total", 1);
  await time.settled(old.propose(100));
  const { failure } = await start("revenue", 2);
  expect(failure).toMatchObject({ code: "ERR_MACHINE_MODULE", message: expect.stringContaining("has lost total") });
  expect(await time.settled(old.propose(100))).toMatchObject({ result: 200 });
});
