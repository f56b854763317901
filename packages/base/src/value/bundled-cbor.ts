/**
 * Has `decodeCbor` if the program contains cbor-x anyway, as it does with any client of a machine. Code that uses this
 * keeps the library out of `quorate/lite`.
 */
export const bundledCbor: { decode: ((bytes: Uint8Array) => unknown) | null } = { decode: null };
