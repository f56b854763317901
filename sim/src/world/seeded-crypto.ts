export interface SeededCrypto {
  readonly getRandomValues: (array: ArrayBufferView) => ArrayBufferView;
  readonly randomUUID: () => string;
}

/** @param draw - returns numbers from 0 to less than 1. */
export function seededCrypto(draw: () => number): SeededCrypto {
  const getRandomValues = (array: ArrayBufferView): ArrayBufferView => {
    const bytes = new Uint8Array(array.buffer, array.byteOffset, array.byteLength);
    bytes.set(bytes.map(() => 256 * draw()));
    return array;
  };
  const digit = (mark: string): string => Math.floor(mark === "x" ? 16 * draw() : 8 + 4 * draw()).toString(16);
  return { getRandomValues, randomUUID: () => "xxxxxxxx-xxxx-4xxx-yxxx-xxxxxxxxxxxx".replace(/[xy]/gu, digit) };
}
