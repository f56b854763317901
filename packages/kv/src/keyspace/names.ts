/**
 * The node request that lists keyspaces or tenants. A node walks through the ranges for its client, because their
 * bounds would show a token the names of other tenants.
 */
import { checkInt, checkList, checkText, type Codec, messageCodec, objectField } from "@quorate/base";
import { POSITIONS } from "@quorate/ranges";
import { KEYSPACE_NAME_LENGTH_MAX } from "./routing.ts";

export const NAMES_TOPIC = "keyspace-names";

export interface NamesRequest {
  /** The keyspace whose tenants are wanted; empty for the names of the keyspaces. */
  readonly keyspace: string;
  /** The position at which the page begins. */
  readonly position: number;
  /** Prefixes of `NAME/TENANT/KEY`. The node that admits a token puts those of its rights here. */
  readonly readable: readonly string[];
  readonly timeoutMs: number;
}

/** The names at all positions before `next`. After the last page, that is `POSITIONS`. */
export interface NamesPage {
  readonly names: readonly string[];
  readonly next: number;
}

const texts = checkList(checkText(Infinity), Infinity);

export const namesCodecs: { readonly request: Codec<NamesRequest>; readonly answer: Codec<NamesPage> } = {
  request: messageCodec(
    objectField<NamesRequest>({
      keyspace: checkText(KEYSPACE_NAME_LENGTH_MAX),
      position: checkInt(0, POSITIONS - 1),
      readable: texts,
      timeoutMs: checkInt(1, 60_000),
    }),
  ),
  answer: messageCodec(objectField<NamesPage>({ names: texts, next: checkInt(1, POSITIONS) })),
};
