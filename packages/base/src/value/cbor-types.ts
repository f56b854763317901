// Major types of CBOR items (RFC 8949, section 3.1).
export const BYTES = 2;
export const TEXT = 3;
export const ARRAY = 4;
export const MAP = 5;
export const TAG = 6;
export const SIMPLE = 7;

/** The CBOR tag of a `SpecialValue`. IANA has not assigned this number. */
export const SPECIAL_VALUE_TAG = 2001;
/** Not assigned either. Its content is a byte string. */
export const PERSISTENT_MAP_TAG = 2002;
/** Not assigned either. Only `wrapMisusedTags` writes it, and no input may contain it. */
export const MISUSED_TAG = 2003;
export const SET_TAG = 258;
export const EXPLICIT_MAP_TAG = 259;
export const POSITIVE_BIGINT_TAG = 2;
export const NEGATIVE_BIGINT_TAG = 3;

/** Maximum nesting depth of containers. Deeper values are refused before they can exhaust the stack. */
export const VALUE_DEPTH_MAX = 64;
