/**
 * The encoding of the states and messages of reducers: that of `encodeCbor`, in which a `PersistentMap` is a tag with the
 * bytes of its pages. All other data goes without maps, because nodes of older releases may have to decode it.
 */
import type { Check } from "../check.ts";
import { type Codec, SizeExceeded } from "../codec.ts";
import { concatenate } from "../concatenate.ts";
import { decodeValue, encodeValue, tagAsMap } from "../value/cbor.ts";
import type { AnyMap } from "../value/map-brand.ts";
import type { PreparedMap } from "../value/prepare.ts";
import { contentsOf, MapContents } from "./contents.ts";
import { decodePages, encodePages } from "./pages.ts";
import { mapOf } from "./persistent-map.ts";

export function encodeWithMaps(value: unknown, bytesMax: number = Infinity): Uint8Array {
  return encodeValue(value, bytesMax, prepareMap);
}

export function decodeWithMaps(bytes: Uint8Array): unknown {
  return decodeValue(bytes, reviveMap);
}

export function cborWithMaps<T>(check: Check<T>): Codec<T> {
  return { encode: encodeWithMaps, decode: (bytes) => check(decodeWithMaps(bytes)) };
}

export function prepareMap(map: AnyMap, bytesMax: number = Infinity): PreparedMap {
  const pages: Uint8Array[] = [];
  let length = 0;
  for (const page of encodePages(contentsOf(map))) {
    length += page.length;
    if (length > bytesMax) throw new SizeExceeded(bytesMax);
    pages.push(page);
  }
  return tagAsMap(concatenate(pages));
}

export function reviveMap(pages: Uint8Array): AnyMap {
  const contents = new MapContents();
  decodePages(pages, contents);
  return mapOf(contents);
}
