import { brandClass } from "./copies.ts";

/**
 * Encodes values as bytes, and decodes them. Equal values must give equal bytes. `decode` must copy
 * the bytes that it keeps, and throw for invalid input.
 */
export interface Codec<T> {
  /**
   * @param bytesMax - maximum length that the caller accepts. A codec may throw `SizeExceeded` as
   * soon as it knows that the value needs more bytes. By default, there is no limit.
   */
  encode(value: T, bytesMax?: number): Uint8Array;
  decode(bytes: Uint8Array): T;
}

/** Thrown by `Codec.encode` if the value needs more bytes than the caller accepts. */
export class SizeExceeded extends RangeError {
  constructor(bytesMax: number) {
    super(`the value needs more than ${bytesMax} bytes`);
    this.name = "SizeExceeded";
  }

  static {
    brandClass(this, "SizeExceeded");
  }
}
