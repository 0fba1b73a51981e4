import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";

/** The holders of certificates that "ca" signs, in the order of their serial numbers. */
const SIGNED = ["server", "renewed", "alice", "bob"] as const;

/**
 * Writes `<name>.pem` and `<name>.key` for the authority "ca", for each of {@link SIGNED}, and for "stranger", whom
 * another authority signs. Each is valid for 127.0.0.1 and `<name>.test`. `alice.crl` and `bob.crl` each revoke one.
 */
export function writeCertificates(folder: string): void {
  const openssl = (line: string) => execFileSync("openssl", line.split(" "), { cwd: folder, stdio: "pipe" });
  const create = (name: string, more: string) => {
    const key = `-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout ${name}.key`;
    openssl(`req -x509 -config openssl.cnf ${key} -out ${name}.pem -subj /CN=${name} ${more}`);
  };
  const sign = (name: string, ca: string, serial: number) => {
    const names = `subjectAltName=IP:127.0.0.1,DNS:${name}.test`;
    create(name, `-CA ${ca}.pem -CAkey ${ca}.key -set_serial ${serial} -addext ${names}`);
  };
  writeFileSync(join(folder, "openssl.cnf"), "[ca]\ndefault_ca=own\n[own]\ndatabase=revoked.txt\ndefault_md=sha256\n");
  for (const ca of ["ca", "other-ca"]) create(ca, "-addext basicConstraints=critical,CA:true");
  for (const [at, name] of SIGNED.entries()) sign(name, "ca", at + 1);
  sign("stranger", "other-ca", SIGNED.length + 1);

  const asAuthority = "ca -config openssl.cnf -cert ca.pem -keyfile ca.key";
  for (const name of ["alice", "bob"]) {
    writeFileSync(join(folder, "revoked.txt"), "");
    openssl(`${asAuthority} -revoke ${name}.pem`);
    openssl(`${asAuthority} -gencrl -crldays 30 -out ${name}.crl`);
  }
}
