import { checkInt, type Codec, tupleCodec } from "@quorate/base";
import { retryWithin } from "@quorate/client";
import { type CallOptions, defaultTimeoutOf } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import { toolsOf } from "./tools.ts";

/** The node request for the date that the clocks of a majority of the main group have reached. */
export const DATE_TOPIC = "date";
export const dateCodec: Codec<number> = tupleCodec(checkInt(0, Number.MAX_SAFE_INTEGER));

/** Returns milliseconds since 1970. Neither the clock of this machine nor that of one node can raise them. */
export async function readClusterDate({ client }: Pick<Quorate, "client">, options: CallOptions): Promise<number> {
  const ask = (limit: CallOptions): Promise<Uint8Array> => client.askNode(null, DATE_TOPIC, new Uint8Array(0), limit);
  const limits = { ...options, timeoutMs: options.timeoutMs ?? defaultTimeoutOf(client) };
  return dateCodec.decode(await retryWithin(toolsOf({ client }).clock, limits, ask));
}
