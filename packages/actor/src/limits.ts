/** The limit for an encoded state, message or result. */
export const VALUE_BYTES_MAX: number = 1 << 20;
export const NAME_LENGTH_MAX = 64;
/** With the name and a slash, it must fit into the key of a keyed machine. */
export const ACTOR_KEY_LENGTH_MAX = 440;
export const URL_LENGTH_MAX = 512;
export const ID_LENGTH_MAX = 64;
export const PASS_LENGTH_MAX = 128;
