import { expect, test } from "vitest";
import { messageOf } from "../../src/base/errors/thrown.ts";
import { parseTime } from "../../src/base/time/parse-time.ts";
import { withFlags } from "../../src/cli/flag-advice.ts";
import { absent } from "../../src/cluster/directory/copies.ts";
import { parseOptions } from "../../src/cluster/options/supervisor-options.ts";
import { parseEtcdOptions } from "../../src/services/hosts/options.ts";

function errorOf(call: () => unknown): string {
  try {
    return messageOf(call());
  } catch (error) {
    return messageOf(error);
  }
}

const ETCD = { hosts: ["http://127.0.0.1:1"], prefix: "a/" };

test.each<[string, RegExp, () => unknown]>([
  ["restore", /^--peers: /, () => parseOptions({ peers: 0 })],
  ["move", /^--peers: /, () => parseOptions({ peers: ["a", ""] })],
  ["objects", /^--at: /, () => parseTime("at", "soon")],
  ["backup", /^--etcd: /, () => parseEtcdOptions({ ...ETCD, hosts: ["ftp://127.0.0.1"] })],
  ["move", /^--prefix: /, () => parseEtcdOptions({ ...ETCD, prefix: "" })],
  ["move", /^--user: /, () => parseEtcdOptions({ ...ETCD, auth: { username: "", password: "" } })],
  ["etcd", /If it is lost, create the directory again/, () => absent("/mnt/a", "it does not exist")],
  ["constructor", /^peers: /, () => parseOptions({ peers: 0 })],
])("flotilla %s words an error of the library as %s", (command, expected, fail) => {
  expect(withFlags(command, errorOf(fail))).toMatch(expected);
});
