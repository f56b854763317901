import { checkInt, type Codec, tupleCodec } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import type { Quorate } from "../connection.ts";

/** The node request for the date that the clocks of a majority of the main group have reached. */
export const DATE_TOPIC = "date";
export const dateCodec: Codec<number> = tupleCodec(checkInt(0, Number.MAX_SAFE_INTEGER));

/** Returns milliseconds since 1970. Neither the clock of this machine nor that of one node can raise them. */
export async function readClusterDate({ client }: Pick<Quorate, "client">, options: CallOptions): Promise<number> {
  return dateCodec.decode(await client.askNode(null, DATE_TOPIC, new Uint8Array(0), options));
}
