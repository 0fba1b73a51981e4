import { constants, createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext, type SecureVersion, type TlsOptions } from "node:tls";
import { unlessThrown } from "../../base/errors/thrown.ts";
import { commonNameOf, POLICY, type PortTls, type TlsPolicy } from "../../services/etcd/transport/tls-policy.ts";
import { UsageError } from "../../tools/text/usage-error.ts";
import { FlagFile, reloading } from "./flag-file.ts";
import { goList } from "./go-syntax.ts";
import { isRevoked, isValidFor, parseCertificates, revokedSerials, trustAnchor } from "./x509.ts";

type TextFlag =
  | "cert-file"
  | "key-file"
  | "trusted-ca-file"
  | "client-crl-file"
  | "cipher-suites"
  | "tls-min-version"
  | "tls-max-version"
  | "client-cert-allowed-hostname"
  | "client-cert-allowed-cn";

/** etcd's flags for TLS with clients. A list has commas between its items. */
export type TlsFlags = { readonly [Flag in TextFlag]?: string | undefined } & {
  readonly "client-cert-auth"?: boolean | undefined;
};

type Warn = (message: string) => void;

/** Without a CA, these would admit every client, or each that has a certificate from a public CA. */
const NEED_CA = [
  "client-cert-auth",
  "client-crl-file",
  "client-cert-allowed-hostname",
  "client-cert-allowed-cn",
] as const;

/**
 * Converts etcd's flags to options of `startEtcd`, with the meaning that they have in etcd's
 * client/pkg/transport/listener.go and listener_tls.go.
 * @param isTls whether the client URLs begin with https.
 * @throws UsageError; RaftError `ERR_INVALID_OPTION` if a file cannot be used.
 */
export function tlsOf(flags: TlsFlags, isTls: boolean, warn: Warn): { tls: PortTls | undefined } {
  const { "cert-file": cert, "key-file": key, "trusted-ca-file": ca, "client-cert-auth": namesUsers = false } = flags;
  if (isTls !== Boolean(cert && key)) {
    throw new UsageError("--cert-file and --key-file belong to a URL that begins with https, which needs both");
  }
  if (!cert || !key) {
    const unchecked = (["trusted-ca-file", ...NEED_CA] as const).find((flag) => flags[flag]);
    if (unchecked !== undefined) {
      throw new UsageError(
        `--${unchecked} has no effect on a URL that begins with http, so every client would be admitted: ` +
          "use https with --cert-file and --key-file, or leave it out",
      );
    }
    return { tls: undefined };
  }
  const requestCert = Boolean(ca);
  const withoutCa = requestCert ? undefined : NEED_CA.find((flag) => flags[flag]);
  if (withoutCa !== undefined) {
    throw new UsageError(
      `--${withoutCa} needs --trusted-ca-file: give the CA that signs the certificates of your clients`,
    );
  }
  const cas = ca ? readCas(new FlagFile("trusted-ca-file", ca)) : undefined;
  const fixed: TlsOptions = {
    ...protocolOf(flags, warn),
    ca: cas?.map(trustAnchor),
    requestCert,
    // A resumed session has lost the client's chain and is not verified again, so there are no session tickets.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION | (requestCert ? constants.SSL_OP_NO_TICKET : 0),
  };
  const options = withKeyPair(fixed, new FlagFile("cert-file", cert), new FlagFile("key-file", key), warn);
  const refusalOf = cas ? filterOf(flags, cas, warn) : () => undefined;
  return { tls: { ...options(), [POLICY]: { options, refusalOf, namesUsers } } };
}

/** Reads the CAs. As in etcd, that happens only once. */
function readCas(file: FlagFile): X509Certificate[] {
  const content = file.read();
  return file.check(() => parseCertificates(content));
}

/** @returns a function that returns `fixed` with the latest valid certificate and key. */
function withKeyPair(fixed: TlsOptions, certFile: FlagFile, keyFile: FlagFile, warn: Warn): () => TlsOptions {
  const parse = ([cert, key]: readonly [Buffer, Buffer], previous?: { chain: X509Certificate[] }) => {
    const chain = certFile.check(() => parseCertificates(cert));
    const privateKey = keyFile.check(() => parsePrivateKey(key));
    const options: TlsOptions = { ...fixed, cert, key };
    certFile.check(() => {
      if (!chain[0]?.checkPrivateKey(privateKey)) throw new Error(`it does not match ${keyFile}`);
      if (previous?.chain.slice(1).some((issuer) => endsBefore(chain, issuer))) {
        throw new Error("it lacks the intermediate certificate that it had (append it, or restart to do without)");
      }
      createSecureContext(options);
    });
    return { chain, options };
  };
  const current = reloading<readonly [Buffer, Buffer], ReturnType<typeof parse>>(
    () => [certFile.read(), keyFile.read()],
    parse,
    warn,
  );
  return () => current().options;
}

function parsePrivateKey(file: Buffer) {
  if (file.includes("ENCRYPTED")) throw new Error("it is encrypted");
  if (!/-----END .*PRIVATE KEY-----/.test(file.toString())) throw new Error("it has no complete key in PEM format");
  return createPrivateKey(file);
}

/** Whether `issuer` is an intermediate CA that would continue the chain: the sign of a file cut between two blocks. */
function endsBefore(chain: readonly X509Certificate[], issuer: X509Certificate): boolean {
  const isMissing = issuer.subject !== issuer.issuer && chain.every(({ subject }) => subject !== issuer.subject);
  return isMissing && chain.at(-1)?.checkIssued(issuer) === true;
}

/** @returns a function that tells which flag refuses a client whose certificate has been verified. */
function filterOf(flags: TlsFlags, cas: readonly X509Certificate[], warn: Warn): TlsPolicy["refusalOf"] {
  const hosts = goList(flags["client-cert-allowed-hostname"]) ?? [];
  const names = goList(flags["client-cert-allowed-cn"]) ?? [];
  if (hosts.length > 0 && names.length > 0) {
    throw new UsageError("--client-cert-allowed-hostname and --client-cert-allowed-cn exclude each other: give one");
  }
  const path = flags["client-crl-file"];
  const revoked = path ? revocationsOf(new FlagFile("client-crl-file", path), warn) : undefined;
  return (socket) => {
    if (names.length > 0 && !names.includes(commonNameOf(socket))) {
      return "its common name is not in --client-cert-allowed-cn";
    }
    if (hosts.length > 0) {
      const own = new X509Certificate(socket.getPeerCertificate().raw);
      if (!hosts.some((host) => isValidFor(own, host))) return "it has no name in --client-cert-allowed-hostname";
    }
    return revoked && isRevoked(socket, revoked(), cas) ? "--client-crl-file revokes its certificate" : undefined;
  };
}

function revocationsOf(file: FlagFile, warn: Warn): () => Set<bigint> {
  const read = () => [file.read()] as const;
  return reloading(read, ([content]) => file.check(() => revokedSerials(content)), warn);
}

/** The TLS versions and cipher suites. */
function protocolOf(flags: TlsFlags, warn: Warn): TlsOptions {
  const minVersion = parseVersion("tls-min-version", flags["tls-min-version"] || "TLS1.2");
  const maxVersion = parseVersion("tls-max-version", flags["tls-max-version"] || "TLS1.3");
  if (minVersion > maxVersion) throw new UsageError("--tls-min-version TLS1.3 is above --tls-max-version TLS1.2");
  const suites = goList(flags["cipher-suites"]) ?? [];
  if (suites.length === 0) return { minVersion, maxVersion };
  if (minVersion === "TLSv1.3") {
    throw new UsageError("--cipher-suites is for TLS 1.2, which --tls-min-version TLS1.3 excludes: give one");
  }
  const unknown = suites.filter((suite) => !isSupported(opensslName(suite)));
  const known = suites.filter((suite) => !unknown.includes(suite));
  if (known.length === 0) {
    const expected = "names such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256";
    throw new UsageError(`--cipher-suites: expected ${expected}, got "${flags["cipher-suites"]}"`);
  }
  for (const suite of unknown) warn(`--cipher-suites: "${suite}" is unknown or unsupported, and is left out`);
  return { minVersion, maxVersion, ciphers: known.map(opensslName).join(":") };
}

function parseVersion(flag: TextFlag, text: string): SecureVersion {
  if (/^TLSv?1\.2$/i.test(text)) return "TLSv1.2";
  if (/^TLSv?1\.3$/i.test(text)) return "TLSv1.3";
  throw new UsageError(`--${flag}: expected TLS1.2 or TLS1.3, got "${text}"`);
}

/** Converts the IANA name of a cipher suite to OpenSSL's. Other text is taken to be in OpenSSL's syntax. */
function opensslName(suite: string): string {
  const name = /^TLS_/i.test(suite) ? suite.toUpperCase() : suite;
  if (!name.includes("_WITH_")) return name;
  return name
    .replace(/^TLS_(?:RSA_WITH_)?|_CBC/g, "")
    .replace("_WITH_", "-")
    .replace(/AES_(\d+)/, "AES$1")
    .replace(/(?<=POLY1305)_SHA256$/, "")
    .replaceAll("_", "-");
}

function isSupported(ciphers: string): boolean {
  // An operator of OpenSSL, such as !SHA1, selects nothing by itself.
  if (/^[-!+@]/.test(ciphers)) return true;
  return unlessThrown(() => createSecureContext({ ciphers })) !== undefined;
}
