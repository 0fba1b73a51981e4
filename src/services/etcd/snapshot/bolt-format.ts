/*
 * The file format of bbolt, etcd's storage engine: B+ trees of pages. Pages 0 and 1 are meta pages, and the valid one
 * with the later transaction wins. It points to the root of a tree whose values are buckets, each of which is itself a
 * tree. All numbers are little-endian.
 *
 *     each page    0 u64 number   8 u16 kind   10 u16 elements   12 u32 overflow pages that follow it   16 the elements
 *     leaf         for each entry u32 flags, u32 offset of its key from this element, u32 length of the key, u32 length of the value
 *     branch       for each child u32 offset of its first key from this element, u32 length of the key, u64 its page
 *     meta         0 u32 magic   4 u32 version   8 u32 page size   16 u64 root page   32 u64 page of the free list
 *                  40 u64 number of pages   48 u64 transaction   56 u64 checksum of what precedes it
 *     bucket       0 u64 root page   8 u64 sequence   16 if the root page is 0, the only leaf ("inline")
 */

/** Sizes in bytes. */
export const HEADER_BYTES = 16;
export const ELEMENT_BYTES = 16;
export const META_BYTES = 64;
export const BUCKET_BYTES = 16;

/** The kinds of pages. */
export const BRANCH = 0x01;
export const LEAF = 0x02;
export const META = 0x04;
export const FREE_LIST = 0x10;

/** The flag of an entry whose value is a bucket. */
export const IS_BUCKET = 1;

/** The first two fields of a meta page. */
export const MAGIC = 0xed0cdaed;
export const VERSION = 2;

/** A key and its value in a bucket. */
export type Entry<Bytes = Uint8Array> = readonly [key: Bytes, value: Bytes];

/** The checksum of a meta page's content: 64-bit FNV-1a. */
export function checksumOf(meta: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of meta.subarray(0, 56)) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}
