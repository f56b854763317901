import { argument, type Signature } from "@quorate/base";
import type { ConnectOptions } from "./connect-options.ts";

const { anyOf, callback, duration, flag, knownFields, listOf, optional, text, wholeNumber } = argument;

/** A rule for each option in `T`. */
export type Rules<T> = { readonly [K in keyof Required<T>]: argument.ArgumentRule };

export const clusterNameRule: argument.ArgumentRule = text(1, 64);
export const endpointRule: argument.ArgumentRule = text(1);

const connectRules: Rules<ConnectOptions> = {
  endpoints: listOf(endpointRule, 1),
  cluster: optional(clusterNameRule),
  sessionTtlMs: optional(wholeNumber(1)),
  defaultTimeoutMs: optional(duration),
  staysAtOneNode: optional(flag),
  staysAtEndpoints: optional(flag),
  token: optional(anyOf(text(1), callback)),
  tls: optional(text(1)),
  onWarning: optional(callback),
};
export const CONNECT_ARGUMENTS: Signature = {
  endpoints: anyOf(text(1), listOf(endpointRule, 1), knownFields(connectRules)),
};
