/** The exports of `quorate/lite` that Node and browsers share. Other types come from `quorate`, and cost no bytes. */
export { QuorateError } from "@quorate/base";
export { compare, KvError, operation } from "@quorate/kv";
export type { QuorateLite } from "./connect-lite.ts";
