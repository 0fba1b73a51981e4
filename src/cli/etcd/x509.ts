/** Reads certificates and revocation lists as etcd does. An error's message describes the file. */

import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import type { TLSSocket } from "node:tls";
import { equalBytes } from "../../base/bytes/bytes.ts";

const INTEGER = 0x02;
const SEQUENCE = 0x30;
const BEGIN = "-----BEGIN";

/** The extended key usage of a TLS client. */
const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";
/** OpenSSL's trust settings for "trusted to identify clients", in DER: {@link CLIENT_AUTH} in two sequences. */
const TRUSTED_FOR_CLIENTS = Buffer.from("300c300a06082b06010505070302", "hex");

/** The PEM blocks whose label ends with `label`. @throws if there is none, or if the file ends inside a block. */
function pemBlocks(file: Buffer, label: string): string[] {
  const text = file.toString("latin1");
  const blocks = [...text.matchAll(/-----BEGIN ([A-Z0-9 ]+)-----[\s\S]*?-----END \1-----/g)];
  const lastLine = text.slice(text.lastIndexOf("\n") + 1);
  if (text.split(BEGIN).length - 1 > blocks.length || (lastLine !== "" && BEGIN.startsWith(lastLine))) {
    throw new Error("it is truncated");
  }
  const found = blocks.filter(([, name]) => name?.endsWith(label)).map(([block]) => block);
  if (found.length === 0) throw new Error(file.length === 0 ? "it is empty" : `it has no ${label} in PEM format`);
  return found;
}

/** The certificates in a PEM file, of which there is at least one. */
export function parseCertificates(file: Buffer): X509Certificate[] {
  return pemBlocks(file, "CERTIFICATE").map((block) => new X509Certificate(block));
}

/**
 * A CA in PEM, marked as a trust anchor for clients unless its key usage excludes them. etcd trusts an intermediate CA
 * without its root, which OpenSSL does only with this mark.
 */
export function trustAnchor(ca: X509Certificate): string {
  if (ca.keyUsage?.includes(CLIENT_AUTH) === false) return ca.toString();
  const base64 = Buffer.concat([ca.raw, TRUSTED_FOR_CLIENTS]).toString("base64");
  return `${BEGIN} TRUSTED CERTIFICATE-----\n${base64.match(/.{1,64}/g)?.join("\n")}\n-----END TRUSTED CERTIFICATE-----\n`;
}

/** Whether a subject alternative name matches a host name or IP address. As in Go, the common name does not count. */
export function isValidFor(certificate: X509Certificate, host: string): boolean {
  const address = host.replace(/^\[(.*)\]$/, "$1");
  if (isIP(address) !== 0) return certificate.checkIP(address) !== undefined;
  // To OpenSSL, a leading dot means any subdomain.
  if (host.startsWith(".")) return false;
  return certificate.checkHost(host.replace(/\.$/, ""), { subject: "never", partialWildcards: false }) !== undefined;
}

/**
 * Whether a verified client has sent a certificate with one of these serial numbers. That is all that etcd checks: a
 * list's issuer, signature and dates do not count.
 * @param cas the trusted CAs, with which Node completes the client's chain.
 */
export function isRevoked(socket: TLSSocket, serials: ReadonlySet<bigint>, cas: readonly X509Certificate[]): boolean {
  const isListed = ({ serialNumber }: { serialNumber: string }) =>
    serials.has(BigInt(`0x${serialNumber.replace("-", "")}`));
  const listed = chainOf(socket.getPeerCertificate(true)).filter(isListed);
  if (listed.length === 0) return false;
  if (listed.some(({ raw }) => !cas.some((ca) => equalBytes(ca.raw, raw)))) return true;
  // Only this call tells whether the client sent the CA.
  return chainOf(socket.getPeerX509Certificate()).some(isListed);
}

/** A certificate and its issuers. A root may be its own issuer. */
function chainOf<T extends { readonly issuerCertificate?: T | undefined }>(first: T | undefined): T[] {
  const chain: T[] = [];
  for (let next = first; next !== undefined && !chain.includes(next); next = next.issuerCertificate) chain.push(next);
  return chain;
}

/** The serial numbers in the revocation lists (RFC 5280, section 5.1) of a PEM or DER file, without their signs. */
export function revokedSerials(file: Buffer): Set<bigint> {
  const isDer = file[0] === SEQUENCE && !file.includes(BEGIN);
  const decode = (block: string) => Buffer.from(block.replace(/-----.*?-----/g, ""), "base64");
  const lists = (isDer ? [file] : pemBlocks(file, "CRL").map(decode)).flatMap(elementsOf);
  return new Set(lists.flatMap(entriesOf).map((entry) => magnitudeOf(childrenOf(entry)[0])));
}

/**
 * A value in DER. `@peculiar/asn1-x509` does not replace this reader: it took 3.8 s instead of 0.09 for 50,000 entries,
 * during which no client is served, and ignores every list after the first in a DER file.
 */
interface Element {
  readonly tag: number;
  readonly content: Buffer;
}

function entriesOf(list: Element): Element[] {
  const fields = childrenOf(childrenOf(list)[0]);
  // The version is optional. The algorithm and the issuer follow, then one or two times, and the entries, if any.
  const [, , thisUpdate, ...rest] = fields.slice(fields[0]?.tag === INTEGER ? 1 : 0);
  if (thisUpdate?.tag !== 0x17 && thisUpdate?.tag !== 0x18) throw malformed();
  const entries = rest.find(({ tag }) => tag === SEQUENCE);
  return entries === undefined ? [] : childrenOf(entries);
}

function magnitudeOf(integer: Element | undefined): bigint {
  if (integer?.tag !== INTEGER || integer.content.length === 0) throw malformed();
  const value = BigInt.asIntN(integer.content.length * 8, BigInt(`0x${integer.content.toString("hex")}`));
  return value < 0n ? -value : value;
}

function childrenOf(sequence: Element | undefined): Element[] {
  if (sequence?.tag !== SEQUENCE) throw malformed();
  return elementsOf(sequence.content);
}

/** Splits consecutive DER values. */
function elementsOf(bytes: Buffer): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < bytes.length;) {
    // A length above 127 is preceded by the number of its bytes.
    const first = bytes[at + 1] ?? 0;
    const start = at + 2 + (first < 0x80 ? 0 : first - 0x80);
    const length = first < 0x80 ? first : bytes.subarray(at + 2, start).reduce((sum, byte) => sum * 256 + byte, 0);
    if (start + length > bytes.length) throw malformed();
    elements.push({ tag: bytes.readUInt8(at), content: bytes.subarray(start, start + length) });
    at = start + length;
  }
  return elements;
}

function malformed(): Error {
  return new Error("it is truncated, or not a certificate revocation list");
}
