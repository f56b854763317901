import { type Codec, decodeTuple, encodeTuple } from "@quorate/base";
import { type GroupMap, groupMapField } from "@quorate/ranges";

/** The topic of the node request for the map of groups. The request has no content. */
export const GROUP_MAP_TOPIC = "map";

/**
 * Encodes the answer to the node request `GROUP_MAP_TOPIC`. Null means that the node has no map
 * yet. `decode` throws `TypeError` for invalid bytes.
 */
export const groupMapAnswer: Codec<GroupMap | null> = {
  encode: (map) => (map === null ? new Uint8Array(0) : encodeTuple(groupMapField.encode(map))),
  decode: (bytes) => (bytes.length === 0 ? null : groupMapField.decode(decodeTuple(bytes))),
};
